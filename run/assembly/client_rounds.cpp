#include "run/assembly/client_rounds.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <limits>
#include <utility>
#include <variant>

#include "base/errors.h"
#include "sim/algorithms/list.h"

namespace consim::run {

using namespace scenarios;
namespace {

constexpr std::int64_t kMaxStoredClients = std::int64_t{1} << 22;  // over all rounds

// Rounds restart with each stretch of phases, and with each change of membership.
std::vector<sim::Rounds::Span> spans_of(const Assembly& parts, bool are_shards_unequal) {
  const sim::Cluster& cluster = parts.machine.cluster;
  const std::vector<std::int64_t> changes = sim::Members(cluster.nodes, cluster.stays).changes();
  std::vector<sim::Rounds::Span> spans;
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    const PhaseParts& phase = parts.phases[i];
    const auto add = [&, period = rule_of(phase.algorithm)->period()](std::int64_t start) {
      const bool is_weighted = round_of(phase.algorithm).weights == sim::ClientWeights::kSamples;
      if (spans.empty() || spans.back().start < start)
        spans.push_back({start, period, is_weighted && are_shards_unequal});
    };
    if (i == 0 || !continues(parts, i)) add(phase.start);
    for (const std::int64_t change : changes)
      if (phase.start <= change && change < parts.end_of(i)) add(change);
  }
  return spans;
}

// If the data are partitioned again in every epoch, all clients have the same number.
std::vector<std::int64_t> samples_of_clients(const Scenario& scenario, const Assembly& parts) {
  const sim::Learner* learner = parts.machine.learner.get();
  if (learner == nullptr || parts.machine.has_one_batch) return {};
  const sim::SamplesOfNodes samples = learner->samples_of_nodes();
  std::vector<std::int64_t> sizes(static_cast<std::size_t>(parts.clients));
  for (const std::int32_t owner : samples.node)
    if (owner >= 0) ++sizes[static_cast<std::size_t>(owner)];
  if (!samples.node.empty()) return sizes;
  const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload);
  const std::int64_t all =
      workload ? train_samples(*workload).value_or(std::ssize(samples.labels)) : 0;
  std::ranges::fill(
      sizes, std::max(all / shards(scenario), learner->steps_per_epoch() * learner->batch_size()));
  return sizes;
}

void require_equal_rounds(const RunConfig& run, const std::vector<sim::Rounds::Span>& spans) {
  const std::int64_t length = spans.front().length;
  for (const sim::Rounds::Span& span : spans)
    if (span.length != length || span.start % length != 0)
      throw base::InputError(
          {.key = run.rounds ? "run.rounds" : "run.evaluate_every_rounds",
           .what = fmt::format("rounds have {} steps, but a phase or a change of membership begins "
                               "rounds of {} steps at step {}",
                               length, span.length, span.start),
           .allowed = "expected whole rounds of one length; otherwise, count steps or epochs"});
}

bool are_rounds_stored(const Assembly& parts) {
  return parts.rounds->count() <= kMaxStoredClients / parts.machine.cluster.nodes;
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
    const sim::RoundConfig round = round_of(parts.phases[i].algorithm);
    const bool has_epochs = round.local_epochs.has_value();
    if (has_epochs != is_used || (has_epochs && round.drop_last != drops_last))
      reject("its local_epochs or drop_last differs from that of the first phase",
             "expected local_epochs in all phases or in none, and the same drop_last");
    if (!has_epochs) continue;
    if (parts.phases[i].gradients == sim::Gradients::kSpread)
      reject("has local_epochs, but estimates need a whole batch on every node",
             "expected run.estimates = \"never\"");
    if (parts.machine.steps_per_epoch > std::numeric_limits<int>::max() / *round.local_epochs)
      reject("its rounds have too many steps", "expected fewer local_epochs");
    parts.phases[i].algorithm.round.period =
        static_cast<std::uint32_t>(*round.local_epochs * parts.machine.steps_per_epoch);
    if (i > 0 && !continues(parts, i))
      require_start_of_epoch(parts, parts.phases[i].start, fmt::format("phase.{}.until", i - 1));
  }
  if (!is_used) return;
  const sim::Cluster& cluster = parts.machine.cluster;
  for (const std::int64_t change : sim::Members(cluster.nodes, cluster.stays).changes())
    require_start_of_epoch(parts, change, "cluster.members");
}

models::ClientSampler sampler_of(const Scenario& scenario, const Assembly& parts) {
  std::vector<models::ClientSampler::Rounds> lengths;
  for (const sim::Rounds::Span& span : spans_of(parts, false))
    lengths.push_back({span.start, span.length});
  return {{parts.clients, parts.machine.cluster.seed, scenario.cluster.participants}, lengths};
}

sim::Rounds rounds_of(const Scenario& scenario, const Assembly& parts) {
  const Machine& machine = parts.machine;
  sim::Rounds::Config config{.members = sim::Members(machine.cluster.nodes, machine.cluster.stays),
                             .samples = samples_of_clients(scenario, parts),
                             .batches = machine.client_batches,
                             .steps_per_epoch = machine.steps_per_epoch,
                             .steps = parts.plan.steps,
                             .clients = parts.clients};
  const bool are_unequal =
      std::ranges::adjacent_find(config.samples, std::not_equal_to()) != config.samples.end();
  config.spans = spans_of(parts, are_unequal && !scenario.run.timing_only);
  if (scenario.run.rounds || scenario.run.evaluate_every_rounds)
    require_equal_rounds(scenario.run, config.spans);
  if (parts.clients_take_turns)
    config.client = [sampler = sampler_of(scenario, parts)](base::NodeId node, std::int64_t step) {
      return sampler.client({node, step});
    };
  return sim::Rounds(std::move(config));
}

std::int64_t trained_steps(const Assembly& parts, base::NodeId node, std::int64_t begin,
                           std::int64_t end) {
  const std::vector<std::int64_t>& batches = parts.machine.client_batches;
  if (batches.empty()) return end - begin;
  const std::int64_t epoch = parts.machine.steps_per_epoch;
  std::int64_t steps = 0;
  for (std::int64_t first = begin - begin % epoch; first < end; first += epoch) {
    const auto client = static_cast<std::size_t>(parts.rounds->client(node, first));
    const std::int64_t last = first + batches[client];
    steps += std::max<std::int64_t>(0, std::min(last, end) - std::max(first, begin));
  }
  return steps;
}

results::RoundsRecord rounds_record(const Assembly& parts) {
  results::RoundsRecord record;
  if (!parts.clients_take_turns || !are_rounds_stored(parts)) return record;
  parts.rounds->for_each_turn(parts.plan.steps, [&](std::int64_t step, base::NodeId client) {
    if (record.step.empty() || record.step.back() != step) record.step.push_back(step);
    record.client.push_back(client);
  });
  return record;
}

bool has_fixed_rounds(const Assembly& parts, std::int64_t step) {
  const sim::Learner* learner = parts.machine.learner.get();
  return !parts.machine.client_batches.empty() ||
         sim::is_users_own(parts.phase_at(step).algorithm.rule) ||
         (learner != nullptr && learner->layout().has_round_hooks);
}

// Delayed averages are applied before the last step of a short round.
std::int64_t steps_before_cut(const Assembly& parts, std::int64_t end) {
  const std::int64_t begin = parts.rounds->at(end - 1).begin;
  if (end - begin == rule_of(parts.phase_at(end - 1).algorithm)->period()) return end;
  return std::max<std::int64_t>(0, std::min(end - 2, has_fixed_rounds(parts, begin) ? begin : end));
}

std::vector<base::Note> round_notes(const Assembly& parts) {
  std::vector<base::Note> notes;
  if (!parts.clients_take_turns) return notes;
  const std::int64_t rounds = parts.rounds->count(), turns = rounds * parts.machine.cluster.nodes;
  if (turns < parts.clients)
    notes.emplace_back(
        fmt::format("cluster.clients: at most {} of {} clients take part in {} rounds", turns,
                    parts.clients, rounds),
        base::NoteKind::kCaveat, "cluster.clients");
  if (!are_rounds_stored(parts))
    notes.push_back(fmt::format(
        "cluster.clients: the result doesn't list the sampled clients, since rounds × nodes "
        "exceeds {}",
        kMaxStoredClients));
  return notes;
}

}  // namespace consim::run
