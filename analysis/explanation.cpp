#include "analysis/explanation.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <cmath>
#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <span>

#include "analysis/aligned_text.h"
#include "analysis/quantity.h"
#include "analysis/svg.h"
#include "base/c_locale.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/printable.h"
#include "base/quantity.h"
#include "sim/cluster/link_names.h"

namespace consim::analysis {
namespace {

using Cells = std::vector<std::vector<std::string>>;

constexpr std::size_t kShownParts = 8, kShownLinks = 5, kShownNodes = 8;

NamedLink named_link(const results::ResultFile& file, const results::LinkRow& row) {
  const auto name = [&](const std::string& kind, std::int64_t number) {
    return sim::end_name({kind, static_cast<int>(number)},
                         kind == "vertex" ? file.cluster.vertices : file.cluster.regions);
  };
  const std::size_t dash = row.kind.find('-');
  NamedLink link{row, {}, {}};
  link.one = name(row.kind.substr(0, dash), row.one);
  link.other = name(row.kind.substr(dash + 1), row.other);
  return link;
}

std::string link_name(const NamedLink& link) { return sim::link_name(link.one, link.other); }

std::string place_of_part(const results::PathRow& row,
                          const std::map<std::int64_t, std::string>& links) {
  if (row.cause == "compute" || row.cause == "outage" || row.cause == "timer")
    return fmt::format("node {}", row.node);
  if (row.link == results::kNoLink) return row.cause == "waiting" ? "" : "all links";
  return links.contains(row.link) ? links.at(row.link) : fmt::format("link {}", row.link);
}

double in_seconds(std::int64_t ns) { return static_cast<double>(ns) / 1e9; }
std::string percent_text(double share) { return fmt::format("{:.1f} %", 100 * share); }
double share_of(const Explanation& explanation, std::int64_t ns) {
  return static_cast<double>(ns) / static_cast<double>(explanation.total_ns);
}

std::string hop_text(const results::PathRow& row) {
  std::string hop = row.to < 0 ? "" : fmt::format("node {} → {}", row.node, row.to);
  if (row.cause == "transfer" && row.to >= 0 && row.to == row.node)
    hop = fmt::format("the serialization or upload of node {}", row.node);
  if (row.in_collective == 0) return hop.empty() ? "" : fmt::format(" (mostly {})", hop);
  return hop.empty() ? " (in collectives)" : fmt::format(" (in collectives, limited by {})", hop);
}

Cells link_cells(const Explanation& explanation) {
  Cells lines = {{"busiest links", "bytes →", "bytes ←", "utilization"}};
  for (const NamedLink& link :
       std::span(explanation.links).first(std::min(kShownLinks, explanation.links.size())))
    lines.push_back({base::printable(link_name(link)),
                     base::bytes_text(static_cast<double>(link.row.bytes)),
                     base::bytes_text(static_cast<double>(link.row.bytes_back)),
                     percent_text(link.row.utilization)});
  return lines;
}

Cells what_if_cells(const Explanation& explanation) {
  Cells lines = {{"what if", "seconds", "saved", "share"}};
  if (explanation.once_ns > 0) lines[0].emplace_back("saved once");
  if (explanation.what_if.front().exchanges) lines[0].emplace_back("exchanges/step");
  for (const WhatIf& row : explanation.what_if) {
    const double saved = row.saved_seconds;
    lines.push_back({base::printable(row.change), fmt::format("{:.6g}", row.seconds),
                     fmt::format("{:.6g}", saved), percent_text(saved / (row.seconds + saved))});
    if (explanation.once_ns > 0)
      lines.back().push_back(fmt::format("{:.6g}", row.saved_once_seconds));
    if (row.exchanges) lines.back().push_back(fmt::format("{:.3g}", *row.exchanges));
  }
  return lines;
}

std::string what_if_text(const Explanation& explanation) {
  std::string text = aligned(what_if_cells(explanation)) + "\nKeys that give these times:\n";
  for (const WhatIf& row : explanation.what_if)
    text += base::printable(row.change) + '\n' + set_options_text(row.overrides);
  return text;
}

nlohmann::ordered_json what_if_json(const WhatIf& row) {
  using Object = nlohmann::ordered_json;
  const base::CLocale neutral;
  return {{"change", row.change},
          {"seconds", row.seconds},
          {"saved_seconds", row.saved_seconds},
          {"saved_once_seconds", row.saved_once_seconds},
          {"exchanges_per_step", row.exchanges ? Object(*row.exchanges) : Object()},
          {"set", Object::parse(row.overrides_json)},
          {"overrides", row.overrides}};
}

std::string once_text(const Explanation& explanation) {
  const std::int64_t once = explanation.once_ns;
  if (once <= 0 || explanation.steps <= 0) return "";
  return fmt::format(
      "{:.6g} s ({}) are paid once, for the initial synchronization; the rest is {:.6g} s per "
      "step\n",
      in_seconds(once), percent_text(share_of(explanation, once)),
      in_seconds(explanation.total_ns - once) / static_cast<double>(explanation.steps));
}

// Of equally long paths, any one is reported. That could suggest a straggler where there is none,
// or hide all but one.
void note_ties(const results::ResultFile& file, Explanation& found) {
  const results::PathRow& first = found.parts.front().row;
  const std::vector<std::int64_t>& times = file.cluster.step_ns;
  if (first.cause != "compute" || times.empty() || file.nodes.size() < 2) return;
  const auto [shortest, longest] = std::ranges::minmax(times);
  const std::vector<std::int64_t>& batches = file.cluster.client_batches;
  if (!batches.empty() && std::ranges::min(batches) < std::ranges::max(batches))
    found.notes.push_back(fmt::format(
        "a local epoch has {} to {} steps, so a node's compute time depends on its client's data",
        std::ranges::min(batches), std::ranges::max(batches)));
  else if (file.cluster.batch_factors != results::BatchFactors{})
    found.notes.emplace_back(
        "batches differ in shape, so a node's compute time depends on its data");
  else if (shortest == longest)
    return found.notes.push_back(fmt::format(
        "node {} isn't a straggler: all nodes have the same nominal step time", first.node));
  const std::size_t own = std::min(static_cast<std::size_t>(first.node), times.size() - 1);
  std::vector<std::size_t> others;
  for (std::size_t node = 0; node < times.size(); ++node)
    if (node != own && times[node] > shortest && times[node] >= times[own]) others.push_back(node);
  if (others.empty()) return;
  const std::span shown = std::span(others).first(std::min(kShownNodes, others.size()));
  found.notes.push_back(fmt::format("stragglers that are {} node {}: {}{}",
                                    times[own] == shortest ? "slower than" : "at least as slow as",
                                    first.node, base::joined(shown, ", "),
                                    shown.size() < others.size()
                                        ? fmt::format(" and {} more", others.size() - shown.size())
                                        : ""));
}

void note_overload(Explanation& found) {
  constexpr double kFull = 1.001;  // transfer times are rounded to nanoseconds
  if (found.links.empty() || found.links.front().row.utilization <= kFull) return;
  found.notes.push_back(fmt::format(
      "more bytes were sent on {} than its bandwidth allows in that time: either the scenario "
      "doesn't make messages share it, or the run ended without waiting for them",
      link_name(found.links.front())));
}

nlohmann::ordered_json if_any(std::int64_t number) {
  return number < 0 ? nlohmann::ordered_json() : nlohmann::ordered_json(number);
}

}  // namespace

std::string missing_for_explanation(const results::ResultFile& file) {
  if (!file.timing.critical_path.empty()) return "";
  if (!file.parts.timing && file.cluster.step_ns.empty())
    return "an earlier version of consim wrote it; run it again";
  if (!file.parts.timing)
    return fmt::format("with more than {} nodes, it is only recorded with output.trace = true",
                       results::kMaxExplainedNodes);
  if (file.nodes.empty())
    return "it is written when the run ends or is stopped; wait for that, or resume a killed run";
  if (file.summary.totals.simulated_seconds == 0) return "no simulated time has passed";
  return "the run continues a checkpoint of an earlier version of consim; run it from the start";
}

Explanation explain(const results::ResultFile& file) {
  if (const std::string missing = missing_for_explanation(file); !missing.empty())
    base::refuse_file(file.summary.path, "has no critical path", missing);
  Explanation found;
  found.steps = file.summary.totals.steps_done;
  std::map<std::int64_t, std::string> names;
  for (const results::LinkRow& row : file.timing.links)
    names[row.link] = link_name(found.links.emplace_back(named_link(file, row)));
  std::ranges::stable_sort(found.links, std::greater(),
                           [](const NamedLink& link) { return link.row.utilization; });
  std::map<std::string, std::int64_t> causes;
  for (const results::PathRow& row : file.timing.critical_path) {
    if (std::ranges::count(results::kCauses, row.cause) == 0 || row.duration_ns <= 0 ||
        __builtin_add_overflow(found.total_ns, row.duration_ns, &found.total_ns))
      base::refuse_file(file.summary.path,
                        fmt::format("part {} of its critical path is invalid", row.part),
                        "expected a result of this or an earlier version of consim");
    const std::string place = place_of_part(row, names);
    found.parts.push_back({row, place});
    causes[row.cause] += row.duration_ns;
  }
  found.causes.assign(causes.begin(), causes.end());
  std::ranges::stable_sort(found.causes, std::greater(),
                           [](const auto& one) { return one.second; });
  note_ties(file, found);
  note_overload(found);
  if (!file.summary.is_complete())
    found.notes.push_back(fmt::format("the run's status is {}; this covers its time until then",
                                      status_text(file.summary)));
  return found;
}

std::string causes_text(const Explanation& explanation) {
  std::vector<std::string> shares;
  for (const auto& [cause, ns] : explanation.causes)
    shares.push_back(percent_text(share_of(explanation, ns)) + " " + cause);
  return base::joined(shares, ", ");
}

Cells part_cells(const Explanation& explanation, std::size_t most) {
  Cells lines = {{"critical path", "seconds", "share"}};
  std::int64_t rest = explanation.total_ns;
  const auto add = [&](const std::string& what, std::int64_t ns) {
    lines.push_back({base::printable(what), fmt::format("{:.6g}", in_seconds(ns)),
                     percent_text(share_of(explanation, ns))});
    rest -= ns;
  };
  const std::size_t all = explanation.parts.size(), shown = all <= most + 1 ? all : most;
  for (const auto& [row, place] : std::span(explanation.parts).first(shown))
    add(row.cause + (place.empty() ? "" : " on " + place) + hop_text(row), row.duration_ns);
  if (shown < all) add(fmt::format("{} shorter parts", all - shown), rest);
  return lines;
}

std::string shell_word(const std::string& text) {
  const auto is_plain = [](char one) {
    return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '-' && one <= '9') ||
           one == '_';
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return text;
  return "'" + boost::replace_all_copy(base::printable(text), "'", "'\\''") + "'";
}

std::string set_options_text(const std::vector<std::string>& overrides) {
  std::string text;
  for (const std::string& one : overrides) text += "  --set " + shell_word(one) + '\n';
  return text;
}

std::string to_text(const Explanation& explanation) {
  std::string text =
      fmt::format("{:.6g} simulated seconds: {}\n{}\n{}", in_seconds(explanation.total_ns),
                  causes_text(explanation), once_text(explanation),
                  aligned(part_cells(explanation, kShownParts)));
  if (!explanation.links.empty()) text += '\n' + aligned(link_cells(explanation));
  if (!explanation.what_if.empty()) text += '\n' + what_if_text(explanation);
  return text;
}

std::string to_json_text(const Explanation& explanation) {
  using Object = nlohmann::ordered_json;
  Object causes = Object::object(), parts = Object::array(), links = parts, what_if = parts;
  for (const auto& [cause, ns] : explanation.causes) causes[cause] = in_seconds(ns);
  for (const auto& [row, place] : explanation.parts)
    parts.push_back({{"cause", row.cause},
                     {"place", place},
                     {"seconds", in_seconds(row.duration_ns)},
                     {"nanoseconds", row.duration_ns},
                     {"in_collective", row.in_collective != 0},
                     {"node", if_any(row.node)},
                     {"to", if_any(row.to)},
                     {"link", if_any(row.link)}});
  for (const auto& [row, one, other] : explanation.links)
    links.push_back({{"link", row.link},
                     {"one", one},
                     {"other", other},
                     {"bytes", row.bytes},
                     {"bytes_back", row.bytes_back},
                     {"utilization", row.utilization}});
  for (const WhatIf& row : explanation.what_if) what_if.push_back(what_if_json(row));
  const Object all{{"simulated_seconds", in_seconds(explanation.total_ns)},
                   {"once_seconds", in_seconds(explanation.once_ns)},
                   {"causes", causes},
                   {"parts", parts},
                   {"links", links},
                   {"what_if", what_if},
                   {"notes", explanation.notes}};
  return all.dump(-1, ' ', true, Object::error_handler_t::replace);
}

}  // namespace consim::analysis
