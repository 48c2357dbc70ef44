#include "run/study/presentation.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <ranges>
#include <utility>

#include "analysis/svg.h"
#include "base/quantity.h"

namespace consim::run {
namespace {

using Json = nlohmann::ordered_json;
using Cells = std::vector<std::string>;

std::string verdict_text(const StudyArm& arm) {
  std::string verdict(to_string(arm.verdict));
  if (!arm.is_complete()) return fmt::format("{} ({})", verdict, to_string(arm.status));
  if (arm.verdict != analysis::Verdict::kUndecided || !std::isfinite(arm.value)) return verdict;
  return arm.seeds_to_decide
             ? fmt::format("{} (needs {} seeds)", verdict, *arm.seeds_to_decide)
             : fmt::format("{} (needs > {} seeds)", verdict, analysis::kMaxAdvisedSeeds);
}

Cells row_of(const StudyAnswer& answer, std::string label, const StudyArm& arm, bool is_baseline) {
  return {std::move(label),
          cell_text(arm.distance),
          value_text(answer, arm.value),
          difference_text(answer, arm.difference, arm.margin),
          !is_baseline        ? verdict_text(arm)
          : arm.is_complete() ? "-"
                              : to_string(arm.status),
          cell_text(arm.train_loss, 4),
          cell_text(arm.rounds),
          std::isfinite(arm.bytes_sent) ? base::bytes_text(arm.bytes_sent, 3) : "-",
          cell_text(arm.simulated_seconds, 4)};
}

analysis::Curve curve_of(const PhaseAnswer& phase, double factor) {
  analysis::Curve curve{"gossip, with 95 % interval"};
  for (const StudyArm& arm : phase.arms | std::views::reverse) {
    if (!std::isfinite(arm.value) || !(arm.distance > 0)) continue;
    const double margin = std::isfinite(arm.margin) ? arm.margin : 0;
    curve.x.push_back(arm.distance);
    curve.y.push_back(factor * arm.value);
    curve.low.push_back(factor * (arm.value - margin));
    curve.high.push_back(factor * (arm.value + margin));
  }
  return curve;
}

// DDP has no distance, so its line spans those of the gossip.
analysis::Curve ddp_curve(const StudyArm& ddp, const analysis::Curve& gossip, double factor) {
  const auto [least, most] = std::ranges::minmax(gossip.x);
  const auto twice = [&](double value) { return std::vector<double>(2, factor * value); };
  const double margin = std::isfinite(ddp.margin) ? ddp.margin : 0;
  return {
      "DDP", {least, most}, twice(ddp.value), twice(ddp.value - margin), twice(ddp.value + margin)};
}

// NaN becomes null when it is written.
template <class T>
Json or_null(const std::optional<T>& value) {
  return value ? Json(*value) : Json();
}

Json arm_json(const StudyArm& arm, const Json& phase, bool is_baseline) {
  return {{"name", arm.name},
          {"phase", phase},
          {"fraction", or_null(arm.fraction)},
          {"status", to_string(arm.status)},
          {"distance", arm.distance},
          {"distance_after_mixing", arm.distance_after_mixing},
          {"value", arm.value},
          {"values", arm.values},
          {"difference", arm.difference},
          {"low", arm.difference - arm.margin},
          {"high", arm.difference + arm.margin},
          {"verdict", is_baseline ? Json() : Json(to_string(arm.verdict))},
          {"seeds_to_decide", or_null(arm.seeds_to_decide)},
          {"train_loss", arm.train_loss},
          {"rounds", arm.rounds},
          {"bytes_sent", arm.bytes_sent},
          {"simulated_seconds", arm.simulated_seconds}};
}

Json schedule_json(const PhaseSchedule& schedule) {
  Json all = Json::array();
  for (const ScheduledPhase& phase : schedule)
    all.push_back({{"phase", phase.index},
                   {"gossips", phase.gossips},
                   {"ddp", phase.is_ddp},
                   {"fraction", or_null(phase.fraction)},
                   {"distance", or_null(phase.distance)}});
  return schedule.empty() ? Json() : all;
}

Json confirmation_json(const std::optional<Confirmation>& fresh) {
  if (!fresh) return {};
  return {{"seeds", fresh->seeds},
          {"arms", Json::array({arm_json(fresh->baseline, nullptr, true),
                                arm_json(fresh->schedule, nullptr, false)})}};
}

Json other_collectives_json(const StudyAnswer& answer) {
  Json all = Json::array();
  for (const OtherCollective& other : answer.other_collectives)
    all.push_back({{"collective", name_of(other.kind)},
                   {"all_reduce", other.algorithm},
                   {"schedule", schedule_json(other.schedule)},
                   {"seconds", other.seconds},
                   {"ddp_seconds", other.ddp_seconds}});
  return all;
}

}  // namespace

std::string fraction_text(double fraction) {
  const double inverse = std::round(1 / fraction);
  return 1 / inverse == fraction ? fmt::format("1/{:g}", inverse) : fmt::format("{:g}", fraction);
}

std::vector<Cells> table_of(const StudyAnswer& answer) {
  std::vector<Cells> rows = {{"arm", "distance", metric_label(answer), "difference", "verdict",
                              "train loss", "rounds", "traffic", "time [s]"},
                             row_of(answer, "all-reduce", answer.baseline, true)};
  for (const PhaseAnswer& phase : answer.phases)
    for (const StudyArm& arm : phase.arms) {
      const std::string control = arm.fraction ? fraction_text(*arm.fraction) : "uncontrolled";
      rows.push_back(row_of(answer, fmt::format("phase {}, {}", phase.index, control), arm, false));
    }
  if (answer.gradients) rows.push_back(row_of(answer, "DDP", *answer.gradients, false));
  if (const auto& fresh = answer.rejected ? answer.rejected : answer.confirmation) {
    const std::string rival = answer.is_ddp_usable ? "DDP" : "all-reduce";
    const std::string own = answer.rejected ? "rejected" : "recommended";
    rows.push_back(row_of(answer, rival + ", fresh seeds", fresh->baseline, true));
    rows.push_back(row_of(answer, own + ", fresh seeds", fresh->schedule, false));
  }
  constexpr std::ptrdiff_t kLossColumn = 5;
  if (answer.metric == analysis::parse_quantity("train_loss"))
    for (Cells& row : rows) row.erase(row.begin() + kLossColumn);
  return rows;
}

std::optional<analysis::Chart> figure_of(const StudyAnswer& answer) {
  constexpr double kPanelWidth = 120;  // points
  const double factor = shown_factor(answer.metric), middle = answer.baseline.value;
  const std::string label = metric_title(answer);
  analysis::Chart chart{.x = {"largest consensus distance in the phase", true},
                        .y = {{label}},
                        .error_bars = true,
                        .shares_x = false,
                        .band_label = "all-reduce ± tolerance"};
  for (const PhaseAnswer& phase : answer.phases) {
    const analysis::Curve curve = curve_of(phase, factor);
    if (curve.x.empty()) continue;
    std::vector<analysis::Curve>& curves = chart.curves.emplace_back(1, curve);
    if (answer.gradients && std::isfinite(answer.gradients->value))
      curves.push_back(ddp_curve(*answer.gradients, curve, factor));
    chart.labels.clear();
    for (const analysis::Curve& one : curves) chart.labels.push_back(one.label);
    chart.columns.push_back(
        fmt::format("phase {}: steps {}–{}", phase.index, phase.start + 1, phase.end));
    analysis::Guides& guides = chart.guides.emplace_back();
    guides.band = {factor * (middle - answer.tolerance), factor * middle,
                   factor * (middle + answer.tolerance)};
    if (!std::isfinite(phase.critical_distance())) continue;
    guides.mark = phase.critical_distance();
    chart.mark_label = "estimated critical distance";
  }
  if (chart.columns.empty()) return std::nullopt;
  if (const auto panels = static_cast<double>(chart.columns.size()); panels > 1)
    chart.width = std::max(analysis::Chart::kPageWidth, kPanelWidth * panels);
  return chart;
}

std::string json_of(const StudyAnswer& answer, const StudyDesign& design) {
  Json phases = Json::array(), arms = Json::array();
  arms.push_back(arm_json(answer.baseline, nullptr, true));
  for (const PhaseAnswer& phase : answer.phases) {
    phases.push_back({{"phase", phase.index},
                      {"start", phase.start},
                      {"end", phase.end},
                      {"critical_distance", phase.critical_distance()}});
    for (const StudyArm& arm : phase.arms) arms.push_back(arm_json(arm, phase.index, false));
  }
  if (answer.gradients) arms.push_back(arm_json(*answer.gradients, nullptr, false));
  const Json all = {
      {"summary", summary_of(answer, design)},
      {"caveats", caveats_of(answer, design)},
      {"metric", metric_name(answer)},
      {"goal", answer.is_highest_best ? "highest" : "lowest"},
      {"tolerance", answer.tolerance},
      {"samples", answer.samples.empty() ? Json() : Json(answer.samples)},
      {"seeds", answer.seeds},
      {"baseline_problems", answer.baseline_problems},
      {"phases", phases},
      {"arms", arms},
      {"schedule", schedule_json(answer.schedule)},
      {"seconds", answer.schedule.empty() ? Json() : Json(answer.recommended().first_seconds)},
      {"confirmation", confirmation_json(answer.confirmation)},
      {"rejected", confirmation_json(answer.rejected)},
      {"all_reduce", answer.collective.empty() ? Json() : Json(answer.collective)},
      {"other_collectives", other_collectives_json(answer)},
      {"all_reduce_is_as_fast", or_null(is_all_reduce_as_fast(answer))},
      {"table", table_of(answer)}};
  return all.dump(2, ' ', true, Json::error_handler_t::replace) + "\n";
}

}  // namespace consim::run
