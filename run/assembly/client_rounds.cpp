#include "run/assembly/client_rounds.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>
#include <variant>

#include "base/errors.h"
#include "sim/algorithms/list.h"

namespace consim::run {

using namespace scenarios;
namespace {

constexpr std::int64_t kMaxStoredClients = std::int64_t{1} << 22;  // over all rounds

std::vector<models::ClientSampler::Rounds> round_lengths(const Assembly& parts) {
  std::vector<models::ClientSampler::Rounds> all;
  for (std::size_t i = 0; i < parts.phases.size(); ++i)
    if (const PhaseParts& phase = parts.phases[i]; i == 0 || !continues(parts, i))
      all.push_back({phase.start, sim::rule_of(phase.algorithm.rule)->period()});
  return all;
}

// Calls visit(begin, end, period) for each span of equally long rounds within the first steps.
template <class Visit>
void for_each_span(const Assembly& parts, std::int64_t steps, const Visit& visit) {
  const auto spans = round_lengths(parts);
  for (std::size_t i = 0; i < spans.size() && spans[i].start < steps; ++i)
    visit(spans[i].start, i + 1 < spans.size() ? std::min(steps, spans[i + 1].start) : steps,
          spans[i].steps);
}

// Calls visit(step, client) for each node of each round that begins within the first steps.
template <class Visit>
void for_each_turn(const Assembly& parts, std::int64_t steps, const Visit& visit) {
  const models::ClientSampler sampler = sampler_of(parts);
  for_each_span(parts, steps, [&](std::int64_t begin, std::int64_t end, std::int64_t period) {
    for (std::int64_t step = begin; step < end; step += period)
      for (base::NodeId node = 0; node < parts.machine.cluster.nodes; ++node)
        visit(step, sampler.client({node, step}));
  });
}

std::int64_t planned_rounds(const Assembly& parts) {
  std::int64_t rounds = 0;
  for_each_span(parts, parts.plan.steps,
                [&](std::int64_t begin, std::int64_t end, std::int64_t period) {
                  rounds += (end - begin + period - 1) / period;
                });
  return rounds;
}

bool are_rounds_stored(const Assembly& parts) {
  return planned_rounds(parts) <= kMaxStoredClients / parts.machine.cluster.nodes;
}

void require_start_of_epoch(const Assembly& parts, std::int64_t step, const std::string& key) {
  if (step % parts.machine.steps_per_epoch == 0 || step >= parts.plan.steps) return;
  throw base::InputError(
      {.key = key,
       .what = fmt::format("a new round would begin at step {}, within an epoch", step),
       .allowed = fmt::format("with local_epochs, expected a multiple of an epoch's {} steps",
                              parts.machine.steps_per_epoch)});
}

}  // namespace

void resolve_local_epochs(const Scenario& scenario, Assembly& parts) {
  const bool is_used = passes(scenario) != models::Passes::kContinuous;
  const bool drops_last = passes(scenario) == models::Passes::kWholeDropLast;
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    const auto reject = [&](const std::string& what, const std::string& allowed) {
      throw base::InputError({.key = algorithm_key(scenario, i), .what = what, .allowed = allowed});
    };
    auto* fedavg = std::get_if<sim::FedAvg::Config>(&parts.phases[i].algorithm.rule);
    const bool has_epochs = fedavg != nullptr && fedavg->local_epochs;
    if (has_epochs != is_used || (has_epochs && fedavg->drop_last != drops_last))
      reject("its local_epochs or drop_last differs from that of the first phase",
             "expected local_epochs in all phases or in none, and the same drop_last");
    if (!has_epochs) continue;
    if (parts.phases[i].gradients == sim::Gradients::kSpread)
      reject("has local_epochs, but estimates need a whole batch on every node",
             "expected run.estimates = \"never\"");
    if (parts.machine.steps_per_epoch > std::numeric_limits<int>::max() / *fedavg->local_epochs)
      reject("its rounds have too many steps", "expected fewer local_epochs");
    fedavg->period = *fedavg->local_epochs * static_cast<int>(parts.machine.steps_per_epoch);
    if (i > 0 && !continues(parts, i))
      require_start_of_epoch(parts, parts.phases[i].start, fmt::format("phase.{}.until", i - 1));
  }
  if (!is_used) return;
  const sim::Cluster& cluster = parts.machine.cluster;
  for (const std::int64_t change : sim::Members(cluster.nodes, cluster.stays).changes())
    require_start_of_epoch(parts, change, "cluster.members");
}

sim::Rounds rounds_of(const Assembly& parts) {
  const sim::Cluster& cluster = parts.machine.cluster;
  sim::Rounds::Config config{.members = sim::Members(cluster.nodes, cluster.stays),
                             .client = client_of(parts)};
  config.spans.clear();
  for (const auto& [start, steps] : round_lengths(parts)) config.spans.push_back({start, steps});
  return sim::Rounds(config);
}

models::ClientSampler sampler_of(const Assembly& parts) {
  return {{parts.clients, parts.machine.cluster.seed}, round_lengths(parts)};
}

std::function<base::NodeId(base::NodeId, std::int64_t)> client_of(const Assembly& parts) {
  if (!parts.clients_take_turns) return [](base::NodeId node, std::int64_t) { return node; };
  return [sampler = sampler_of(parts)](base::NodeId node, std::int64_t step) {
    return sampler.client({node, step});
  };
}

std::function<bool(base::NodeId, std::int64_t)> skipped_steps(const Assembly& parts) {
  if (parts.machine.client_batches.empty()) return {};
  return [client = client_of(parts), batches = parts.machine.client_batches,
          epoch = parts.machine.steps_per_epoch](base::NodeId node, std::int64_t step) {
    return step % epoch >= batches[static_cast<std::size_t>(client(node, step))];
  };
}

std::int64_t trained_steps(const Assembly& parts, base::NodeId node, std::int64_t begin,
                           std::int64_t end) {
  const std::vector<std::int64_t>& batches = parts.machine.client_batches;
  if (batches.empty()) return end - begin;
  const auto client = client_of(parts);
  const std::int64_t epoch = parts.machine.steps_per_epoch;
  std::int64_t steps = 0;
  for (std::int64_t first = begin - begin % epoch; first < end; first += epoch) {
    const std::int64_t last = first + batches[static_cast<std::size_t>(client(node, first))];
    steps += std::max<std::int64_t>(0, std::min(last, end) - std::max(first, begin));
  }
  return steps;
}

results::RoundsRecord rounds_record(const Assembly& parts) {
  results::RoundsRecord record;
  if (!parts.clients_take_turns || !are_rounds_stored(parts)) return record;
  for_each_turn(parts, parts.plan.steps, [&](std::int64_t step, base::NodeId client) {
    if (record.step.empty() || record.step.back() != step) record.step.push_back(step);
    record.client.push_back(client);
  });
  return record;
}

std::vector<std::string> round_notes(const Assembly& parts) {
  std::vector<std::string> notes;
  if (!parts.clients_take_turns) return notes;
  const std::int64_t rounds = planned_rounds(parts), turns = rounds * parts.machine.cluster.nodes;
  if (turns < parts.clients)
    notes.push_back(fmt::format("cluster.clients: at most {} of {} clients take part in {} rounds",
                                turns, parts.clients, rounds));
  if (!are_rounds_stored(parts))
    notes.push_back(fmt::format(
        "cluster.clients: the result doesn't list the sampled clients, since rounds × nodes "
        "exceeds {}",
        kMaxStoredClients));
  return notes;
}

}  // namespace consim::run
