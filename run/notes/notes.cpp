#include "run/notes/notes.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/errors.h"
#include "run/assembly/client_rounds.h"
#include "run/assembly/federated.h"
#include "run/assembly/private_state.h"
#include "run/assembly/tied_names.h"
#include "run/notes/algorithm_notes.h"
#include "run/notes/fabric_notes.h"
#include "run/notes/idle_values.h"
#include "run/notes/range_note.h"
#include "run/notes/unused_keys.h"

namespace consim::run {

using namespace scenarios;
namespace {

/// Returns whether the phase may send recordable messages along `edge`.
bool sends(const PhaseParts& phase, const topologies::Edge& edge) {
  if (!gossips(phase)) return false;
  const auto senders = phase.topology->graph.in_neighbours(edge.to);
  return !phase.topology->mixing.fixed() || std::ranges::contains(senders, edge.from);
}

std::vector<std::string> silent_edges(const Scenario& scenario, const Assembly& parts) {
  std::vector<std::string> notes;
  for (std::size_t i = 0; i < scenario.output.messages.size(); ++i) {
    const topologies::Edge& edge = scenario.output.messages[i];
    if (std::ranges::none_of(parts.phases, [&](const PhaseParts& one) { return sends(one, edge); }))
      notes.push_back(
          base::no_effect({fmt::format("output.messages.{}", i)},
                          fmt::format("node {} sends node {} no messages", edge.from, edge.to)));
  }
  return notes;
}

}  // namespace

std::vector<base::Note> notes_on(const Scenario& scenario, const Assembly& parts) {
  using enum base::NoteKind;
  std::vector<base::Note> notes;
  const auto add = [&](const base::Note& note) {
    if (!note.text.empty() && std::ranges::count(notes, note.text, &base::Note::text) == 0)
      notes.push_back(note);
  };
  std::vector<SharedTopology> graphs;
  for (const PhaseParts& phase : parts.phases) graphs.push_back(phase.topology);
  add(gossip_note(scenario, graphs));
  std::ranges::for_each(round_notes(parts), add);
  for (const sim::MembershipSpan& stay : parts.machine.cluster.stays)
    if (stay.from >= parts.plan.steps)
      add(fmt::format("cluster.members: node {} never joins, since the run has only {} steps",
                      stay.node, parts.plan.steps));
    else if (stay.until && *stay.until > parts.plan.steps)
      add(fmt::format("cluster.members: node {} never leaves, since the run has only {} steps",
                      stay.node, parts.plan.steps));
  std::ranges::for_each(silent_edges(scenario, parts), add);
  std::ranges::for_each(unused_keys(scenario, parts), add);
  std::ranges::for_each(idle_values(scenario, parts), add);
  std::ranges::for_each(client_speed_notes(scenario), add);
  for (const auto on_training :
       {algorithm_notes, federated_notes, private_state_notes, tied_name_notes})
    for (const std::string& text : on_training(scenario, parts))
      add({text, scenario.run.timing_only ? kUntrained : kCaveat});
  add({range_note(parts), kTimes});
  add(parts.machine.data_note);
  std::ranges::for_each(fabric_notes(scenario.cluster.network), add);
  for (const SharedTopology& topology : graphs) {
    add(topologies::facts(topology->spec).note);
    if (const auto* matcha = std::get_if<topologies::Matcha>(&topology->spec.family);
        matcha != nullptr && !topologies::files_of(topology->spec).empty())
      add(topologies::facts(topologies::parse_topology_spec(matcha->graph)).note);
  }
  return notes;
}

}  // namespace consim::run
