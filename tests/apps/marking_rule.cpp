// A custom algorithm whose library creates the file $CONSIM_MARK as soon as it is loaded, and says
// so on stderr.
#include <cstdio>
#include <cstdlib>
#include <fstream>

#include "sim/algorithms/any_rule.h"

namespace {

using namespace consim::sim;

__attribute__((constructor)) void leave_mark() {
  if (const char* mark = std::getenv("CONSIM_MARK")) {
    std::ofstream(mark) << "loaded\n";
    std::fputs("the library is loaded\n", stderr);
  }
}

class MarkingRule final : public Rule {
 public:
  struct Config {
    double label = 0;

    static consim::description::Part<Config> part() {
      using namespace consim::description;
      return {"marking", "D-SGD",
              Fields<Config>().add(&Config::label, number({}), {.name = "label", .doc = "unused"})};
    }
    std::unique_ptr<const Rule> make(Variables&) const { return std::make_unique<MarkingRule>(); }
  };

  std::vector<Exchange> exchanges(const StepKind&) const override { return {{{kModel}}}; }
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(kGradient); }
};

}  // namespace

CONSIM_ALGORITHM(MarkingRule)
