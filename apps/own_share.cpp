#include "apps/own_share.h"

#include <array>
#include <cstdlib>

namespace consim::apps {
namespace {

// Returns 0 if the environment variable isn't set.
int number_of(const char* variable) {
  const char* text = std::getenv(variable);
  return text == nullptr ? 0 : std::atoi(text);
}

}  // namespace

Rank own_rank() {
  struct Names {
    const char *number, *count;
  };
  constexpr std::array kStarters = {Names{"OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE"},
                                    Names{"PMI_RANK", "PMI_SIZE"},  // MPICH and Intel
                                    Names{"SLURM_PROCID", "SLURM_STEP_NUM_TASKS"}};
  for (const Names& names : kStarters)
    if (const int count = number_of(names.count); count > 1)
      return {.number = number_of(names.number), .count = count};
  return {};
}

}  // namespace consim::apps
