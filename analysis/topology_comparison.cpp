#include "analysis/topology_comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <numeric>

#include "analysis/aligned_text.h"
#include "base/check.h"
#include "base/printable.h"
#include "base/quantity.h"
#include "sim/cluster/nccl_sends.h"
#include "sim/cluster/network_cost.h"
#include "topologies/contraction.h"

namespace consim::analysis {

namespace {

using topologies::TopologyReport;

constexpr const char* kUnknown = "-";

std::string number(const std::optional<double>& value, int digits) {
  return value ? fmt::format("{:.{}g}", *value, digits) : kUnknown;
}

std::string seconds(double value) {
  if (value == 0) return "0";
  if (value < 1e-3) return fmt::format("{:.3g} us", value * 1e6);
  if (value < 1) return fmt::format("{:.3g} ms", value * 1e3);
  return value < 1e4 ? fmt::format("{:.4g} s", value) : fmt::format("{:.3g} h", value / 3600);
}

std::string degree(const TopologyReport& report) {
  if (report.period != 1) return fmt::format("{:.3g}/round", report.messages_per_round);
  return report.degree_min == report.degree_max
             ? fmt::format("{}", report.degree_max)
             : fmt::format("{}-{}", report.degree_min, report.degree_max);
}

std::optional<double> gap(const TopologyReport& report) {
  if (report.spectral_gap) return report.spectral_gap;
  if (!report.contraction_per_round) return std::nullopt;
  return 1 - *report.contraction_per_round;
}

double seconds_to_agree(const TopologyReport& report, const ComparisonOptions& options) {
  const auto found = agreement(report, options.cost, options.fraction);
  return found ? found->seconds : std::numeric_limits<double>::infinity();
}

using Line = std::vector<std::string>;

Line line_of(const TopologyReport& report, const ComparisonOptions& options) {
  const auto found = agreement(report, options.cost, options.fraction);
  const auto& n_w = report.effective_neighbours;
  return {base::printable(report.spec),
          fmt::format("{}", report.nodes),
          degree(report),
          number(gap(report), 4) + (report.period == 1 || !gap(report) ? "" : "*"),
          number(report.p, 4),
          n_w.empty() ? kUnknown : number(n_w.front().value, 4),
          base::bytes_text(bytes_per_round(report, options.cost) *
                               static_cast<double>(options.cost.rounds_per_step),
                           3),
          seconds(round_seconds(report, options.cost)),
          found ? fmt::format("{}", found->rounds) : kUnknown,
          found ? seconds(found->seconds) : kUnknown,
          found ? base::bytes_text(found->bytes, 3) : kUnknown};
}

double seconds_with_step(const AllReduceCost& all_reduce, const GossipCost& cost) {
  return all_reduce.seconds + base::seconds(cost.local_step);
}

// All-reduce has W = J: it reaches consensus in one round, and every node averages over all nodes.
Line line_of(const AllReduceCost& all_reduce, const ComparisonOptions& options) {
  const std::string nodes = fmt::format("{}", all_reduce.nodes);
  const std::string sent = base::bytes_text(all_reduce.bytes, 3);
  const std::string& kind = all_reduce.collective;
  return {kind.empty() ? "all-reduce" : "all-reduce (" + kind + ")",
          nodes,
          kUnknown,
          "1",
          "1",
          nodes,
          sent,
          seconds(all_reduce.seconds),
          "1",
          seconds(seconds_with_step(all_reduce, options.cost)),
          sent};
}

struct Row {
  double seconds;  ///< time to consensus
  Line line;
};

std::vector<Line> sorted_lines(std::span<const TopologyReport> reports,
                               const ComparisonOptions& options) {
  std::vector<Row> rows;
  for (const TopologyReport& report : reports)
    rows.push_back({seconds_to_agree(report, options), line_of(report, options)});
  for (const AllReduceCost& all_reduce : options.all_reduce)
    rows.push_back({seconds_with_step(all_reduce, options.cost), line_of(all_reduce, options)});
  std::ranges::stable_sort(rows, {}, &Row::seconds);
  std::vector<Line> lines;
  for (Row& row : rows) lines.push_back(std::move(row.line));
  return lines;
}

}  // namespace

std::vector<std::size_t> comparison_order(std::span<const TopologyReport> reports,
                                          const ComparisonOptions& options) {
  std::vector<double> key;
  for (const TopologyReport& report : reports) key.push_back(seconds_to_agree(report, options));
  std::vector<std::size_t> order(reports.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::stable_sort(order, {}, [&](std::size_t i) { return key[i]; });
  return order;
}

std::string comparison_table(std::span<const TopologyReport> reports,
                             const ComparisonOptions& options) {
  const std::string gamma =
      reports.empty() || reports.front().effective_neighbours.empty()
          ? ""
          : fmt::format("({})", reports.front().effective_neighbours.front().key);
  std::vector<Line> lines = sorted_lines(reports, options);
  lines.insert(lines.begin(),
               {"topology", "nodes", "degree", "gap", "p", "n_W" + gamma, "sent/step", "round",
                fmt::format("rounds to {}", options.fraction), "time", "sent"});
  std::string text = aligned(lines);
  if (std::ranges::any_of(reports, [](const TopologyReport& r) { return r.period != 1; }))
    text += "* time-varying graph: asymptotic gap per round\n";
  for (const TopologyReport& report : reports)
    if (report.note)
      text += base::printable(fmt::format("{}: {}", report.spec, *report.note)) + '\n';
  return text;
}

std::string describe_cost(const TopologyReport& report, const GossipCost& cost, double fraction) {
  std::string text = fmt::format("  {:<15}{} per round with {} messages, {} sent per node", "time",
                                 seconds(round_seconds(report, cost)),
                                 base::bytes_text(static_cast<double>(cost.message.count), 3),
                                 base::bytes_text(bytes_per_round(report, cost), 3));
  const auto found = agreement(report, cost, fraction);
  if (!found) return text + '\n';
  text +=
      fmt::format("; {} to reach {} of the consensus distance", seconds(found->seconds), fraction);
  if (cost.local_step > base::Duration{})
    text += fmt::format(" in {} of {} and {}", count_text(found->steps, "step"),
                        seconds(base::seconds(cost.local_step)),
                        count_text(cost.rounds_per_step, "gossip round"));
  return text + '\n';
}

namespace {

using topologies::TopologyReport;

std::optional<std::int64_t> rounds_of(const TopologyReport& report, double fraction) {
  const std::string key = fmt::format("{}", fraction);
  for (const auto& entry : report.rounds_to_agreement)
    if (entry.key == key && entry.value) return entry.value;
  if (report.period != 0 || !report.contraction_per_round) return std::nullopt;
  return topologies::rounds_by_gap(1 - *report.contraction_per_round, fraction);
}

}  // namespace

double bytes_per_round(const TopologyReport& report, const GossipCost& cost) {
  return report.messages_per_round * static_cast<double>(cost.message.count);
}

double round_seconds(const TopologyReport& report, const GossipCost& cost) {
  const double plain = sim::round_seconds(cost.link, report.busiest_per_round, cost.message);
  if (!cost.nccl || plain == 0) return plain;
  const auto [start, rate] =
      sim::nccl_send_cost(*cost.nccl, nullptr, cost.message, static_cast<int>(report.nodes));
  const double alone = base::seconds(cost.link.latency + base::transfer_time(cost.message, rate));
  return base::seconds(start) + std::max(plain, alone);
}

std::optional<Agreement> agreement(const TopologyReport& report, const GossipCost& cost,
                                   double fraction) {
  CONSIM_ASSERT(0 < fraction && fraction < 1 && cost.rounds_per_step >= 1, fraction);
  const std::optional<std::int64_t> rounds = rounds_of(report, fraction);
  if (!rounds) return std::nullopt;
  Agreement result{.rounds = *rounds};
  result.steps = (*rounds + cost.rounds_per_step - 1) / cost.rounds_per_step;
  const bool training = cost.local_step > base::Duration{};
  const std::int64_t made = training ? result.steps * cost.rounds_per_step : *rounds;
  result.seconds = static_cast<double>(made) * round_seconds(report, cost);
  result.bytes = static_cast<double>(made) * bytes_per_round(report, cost);
  if (training)
    result.seconds += static_cast<double>(result.steps) * base::seconds(cost.local_step);
  return result;
}

}  // namespace consim::analysis
