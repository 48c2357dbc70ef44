#include "run/assembly/client_results.h"

#include <algorithm>

namespace consim::run {

int evaluated_clients(const scenarios::Scenario& scenario, const Assembly& parts) {
  const bool evaluates = parts.clients_take_turns && scenario.run.evaluates_all_clients &&
                         parts.plan.local_models != sim::LocalModels::kNever &&
                         parts.machine.learner->evaluation_parts(sim::Split::kLocalTest) > 0;
  return evaluates ? parts.clients : 0;
}

std::vector<results::ClientRow> client_rows(const Assembly& parts, std::int64_t steps,
                                            const std::vector<sim::Score>& scores) {
  std::vector<results::ClientRow> rows;
  for (int client = 0; client < parts.plan.evaluated_clients; ++client)
    rows.push_back({.client = client});
  if (rows.empty()) return rows;
  for (std::size_t i = 0; i < std::min(rows.size(), scores.size()); ++i) {
    rows[i].test_samples = scores[i].samples;
    rows[i].local_test_accuracy = scores[i].accuracy();
  }
  parts.rounds->for_each_turn(steps, [&](std::int64_t, base::NodeId client) {
    ++rows[static_cast<std::size_t>(client)].rounds;
  });
  return rows;
}

}  // namespace consim::run
