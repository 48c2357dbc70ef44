#include "models/datasets/given.h"

#include "base/description/tagged.h"
#include "base/errors.h"
#include "base/option_names.h"

namespace consim::models {

description::Part<GivenData> GivenData::part() {
  using namespace description;
  return {"given",
          "your own samples, passed to `consim.run` as `train=` and `test=`; Python sets this "
          "value itself, and the command can't run it",
          Fields<GivenData>().add(&GivenData::train_samples,
                                  optional(integer<std::int64_t>(1, 1'000'000'000), "all of them"),
                                  {.name = "train_samples", .doc = "number of training samples"})};
}

Dataset GivenData::all_samples(std::uint64_t /*seed*/) const {
  throw base::InputError(
      {.key = "dataset",
       .what = "these data were passed from Python",
       .allowed = base::spelled({"use Python, as in consim.run(…, model=…, train=…, test=…)",
                                 "pass them again, with the model and its loss: model=, loss=, "
                                 "train= and test="})});
}

}  // namespace consim::models
