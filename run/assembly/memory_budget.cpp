#include "run/assembly/memory_budget.h"

#include <fmt/format.h>

#include <variant>

#include "base/errors.h"
#include "base/memory.h"

namespace consim::run {

std::string gigabytes(std::int64_t bytes) {
  return fmt::format("{:.{}f} GB", static_cast<double>(bytes) / 1e9, bytes < 1'000'000'000 ? 3 : 1);
}

std::int64_t memory_budget(const scenarios::Scenario& scenario) {
  return scenario.run.memory ? scenario.run.memory->count : base::usable_memory();
}

// Data that are smaller than the process are left to check_memory(), which reports the whole need.
void check_workload_memory(const scenarios::Scenario& scenario, std::int64_t bytes) {
  const std::int64_t budget = memory_budget(scenario), resident = base::resident_memory();
  const double limit = static_cast<double>(budget) * (scenario.run.memory ? kRejectedShare : 1);
  if (bytes < resident || static_cast<double>(bytes + resident) <= limit) return;
  const bool is_quadratic = std::holds_alternative<models::QuadraticConfig>(scenario.workload);
  throw base::InputError(
      {.key = is_quadratic ? "workload.dimension" : "run.memory",
       .what = fmt::format("the run needs about {} for the data and libraries alone, and {} {}",
                           gigabytes(bytes + resident),
                           scenario.run.memory ? "the budget is" : "this process may use",
                           gigabytes(budget)),
       .allowed = "use a smaller workload, or set a larger run.memory to try anyway"});
}

}  // namespace consim::run
