#include "sim/learning/schedules/stop_when.h"

#include <fmt/format.h>

#include "base/description/fields.h"

namespace consim::sim {

std::string StopWhen::reached(const Reached& now) const {
  if (test_accuracy && now.test_accuracy >= *test_accuracy)
    return fmt::format("test_accuracy is {:.6g}", now.test_accuracy);
  if (test_loss && now.test_loss <= *test_loss)
    return fmt::format("test_loss is {:.6g}", now.test_loss);
  if (train_loss && now.train_loss <= *train_loss)
    return fmt::format("train_loss is {:.6g}", now.train_loss);
  if (simulated_time && now.simulated_time.time_since_epoch() >= *simulated_time)
    return fmt::format("simulated_time is {:.6g} s", base::seconds(now.simulated_time));
  if (bytes_sent && now.bytes_sent >= bytes_sent->count)
    return fmt::format("bytes_sent is {}", now.bytes_sent);
  if (metric && ((at_least && now.metric >= *at_least) || (at_most && now.metric <= *at_most)))
    return fmt::format("test_{} is {:.6g}", *metric, now.metric);
  if (now.steps == steps) return fmt::format("steps is {}", now.steps);
  return {};
}

description::Format<StopWhen> StopWhen::format() {
  using namespace description;
  const std::string absent = "no condition";
  Fields<StopWhen> fields;
  fields
      .add(&StopWhen::test_accuracy, optional(number({.above = 0, .most = 1}), absent),
           {.name = "test_accuracy",
            .doc = "stop when the test accuracy (0 to 1) is at least this value"})
      .add(&StopWhen::test_loss, optional(number({}), absent),
           {.name = "test_loss", .doc = "stop when the test loss is at most this value"})
      .add(&StopWhen::train_loss, optional(number({}), absent),
           {.name = "train_loss", .doc = "stop when the training loss is at most this value"})
      .add(&StopWhen::simulated_time, optional(duration(Zero::kRefused), absent),
           {.name = "simulated_time", .doc = "stop when this much simulated time has passed"})
      .add(&StopWhen::bytes_sent, optional(bytes(), absent),
           {.name = "bytes_sent", .doc = "stop when the nodes have sent this many bytes in total"})
      .add(&StopWhen::metric, optional(any_text(), absent),
           {.name = "metric",
            .doc = "name of a custom metric (`metrics=` in Python), whose test value `at_least` "
                   "and `at_most` refer to"})
      .add(&StopWhen::at_least, optional(number({}), absent),
           {.name = "at_least", .doc = "stop when `metric` is at least this value"})
      .add(&StopWhen::at_most, optional(number({}), absent),
           {.name = "at_most", .doc = "stop when `metric` is at most this value"})
      .add(&StopWhen::steps, optional(integer<std::int64_t>(1, 4294967295), absent),
           {.name = "steps",
            .doc = "stop at the evaluation after this many steps, even within a round, without "
                   "shortening the learning rate schedule; a multiple of `evaluate_every_steps`"});
  return table(fields);
}

}  // namespace consim::sim
