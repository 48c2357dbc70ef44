#include "run/timing/probe.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <nlohmann/json.hpp>
#include <ranges>
#include <tuple>
#include <utility>

#include "analysis/statistics.h"
#include "base/c_locale.h"
#include "base/errors.h"
#include "base/files.h"
#include "base/joined.h"
#include "run/timing/calibration.h"
#include "scenarios/loading/load.h"

namespace consim::run {
namespace {

using ByRank = std::vector<double>;
using ByPair = std::vector<ByRank>;  ///< a row for each receiver

constexpr double kAlike = 1.25;         // the largest ratio of values that count as one
constexpr double kSmallLatency = 2e-4;  // seconds, below which their ratios are noise
constexpr double kSmallJitter = 0.1;

struct Probe {
  std::string backend;
  ByPair latency;          ///< seconds
  ByPair alone, together;  ///< bytes per second with one and several peers; 0: not measured
  /// The algorithm, the bytes, the seconds of the pause, and those of the whole step.
  std::vector<std::tuple<std::string, std::int64_t, double, double>> checks;
  std::vector<std::pair<double, double>> steps;  ///< the mean seconds, and σ of their logarithm
};

bool is_complete(const Probe& probe) {
  const std::size_t ranks = probe.latency.size();
  const auto is_row = [&](const ByRank& row) {
    return row.size() == ranks && std::ranges::min(row) >= 0 && std::ranges::max(row) > 0;
  };
  const auto is_square = [&](const ByPair& rows) {
    return rows.size() == ranks && std::ranges::all_of(rows, is_row);
  };
  return ranks >= 2 && is_square(probe.latency) && is_square(probe.alone) &&
         is_square(probe.together) &&
         std::ranges::all_of(std::views::iota(0uz, ranks),
                             [&](std::size_t i) { return probe.alone[(i + 1) % ranks][i] > 0; }) &&
         (probe.steps.empty() || probe.steps.size() == ranks) &&
         (probe.backend == "gloo" || probe.backend == "nccl") && !probe.checks.empty() &&
         std::ranges::all_of(probe.checks, [](auto& one) { return std::get<3>(one) > 0; });
}

Probe read_probe(const std::string& file) {
  const std::string text = base::read_text_file(file, std::size_t{1} << 28);
  try {
    const base::CLocale locale;
    const auto all = nlohmann::json::parse(text);
    const Probe probe{all.at("backend"),    all.at("latency"),
                      all.at("rate_alone"), all.at("rate_together"),
                      all.at("checks"),     all.value("step", decltype(Probe::steps)())};
    if (all.at("probe") == 1 && is_complete(probe)) return probe;
  } catch (const nlohmann::json::exception&) {
  }
  base::refuse_file(file, "isn't the output of the probe, which consim init probe.py writes",
                    "expected that output, or a scenario together with its measured step times");
}

ByRank positive_values(const ByPair& rows) {
  return rows | std::views::join | std::views::filter([](double one) { return one > 0; }) |
         std::ranges::to<ByRank>();
}

ByRank sent_by(const ByPair& rows, std::size_t sender) {
  return rows | std::views::transform([&](const ByRank& row) { return row[sender]; }) |
         std::ranges::to<ByRank>();
}

bool are_alike(const ByRank& values) {
  return std::ranges::max(values) <= kAlike * std::ranges::min(values);
}

double in_ms(double seconds) { return base::rounded(1e3 * seconds, 3); }
double in_mbits(double bytes_per_second) { return base::rounded(8e-6 * bytes_per_second, 3); }

std::string rates_list(ByRank rates) {
  std::ranges::transform(rates, rates.begin(), in_mbits);
  return "[" + base::joined(rates, ", ", "\"{} Mbit/s\"") + "]";
}

std::string matrix_text(std::size_t ranks, const auto& from_to) {
  std::string text = "[\n";
  for (std::size_t from = 0; from < ranks; ++from) {
    ByRank row;
    for (std::size_t to = 0; to < ranks; ++to) row.push_back(from_to(from, to));
    text += "  [" + base::joined(row, ", ") + "],\n";
  }
  return text + "]";
}

// A host's port carries at least its fastest single flow, and the sum of its concurrent ones. A
// pair that wasn't measured gets the rate to the sender's peer with the most similar latency.
std::string links_text(const Probe& probe) {
  const std::size_t ranks = probe.latency.size();
  const auto capacity = [](const ByRank& alone, const ByRank& together) {
    return std::max(std::ranges::max(alone), std::ranges::fold_left(together, 0.0, std::plus()));
  };
  ByRank uploads, ports;
  for (std::size_t i = 0; i < ranks; ++i) {
    uploads.push_back(capacity(sent_by(probe.alone, i), sent_by(probe.together, i)));
    ports.push_back(std::max(uploads.back(), capacity(probe.alone[i], probe.together[i])));
  }
  const ByRank latencies = positive_values(probe.latency), flows = positive_values(probe.alone);
  if ((are_alike(latencies) || std::ranges::max(latencies) < kSmallLatency) && are_alike(flows) &&
      analysis::mean_of(uploads) <= kAlike * analysis::mean_of(flows))
    return fmt::format("latency = \"{} ms\"\nbandwidth = \"{} Mbit/s\"\n",
                       in_ms(analysis::mean_of(latencies)), in_mbits(analysis::mean_of(flows)));
  const auto latency = [&](std::size_t from, std::size_t to) {
    return in_ms((probe.latency[from][to] + probe.latency[to][from]) / 2);
  };
  const auto bandwidth = [&](std::size_t from, std::size_t to) {
    const auto unlikeness = [&](std::size_t peer) {
      return std::tuple(probe.alone[peer][from] == 0, peer != to,
                        std::abs(probe.latency[from][peer] - probe.latency[from][to]));
    };
    return in_mbits(
        probe.alone[std::ranges::min(std::views::iota(0uz, ranks), {}, unlikeness)][from]);
  };
  return fmt::format(
      "sharing = \"flows\"\nport = {}\nupload = {}\nfabric.kind = \"regions\"\n"
      "fabric.latency_unit = \"ms\"\nfabric.latency = {}\n"
      "fabric.bandwidth_unit = \"Mbit/s\"\nfabric.bandwidth = {}\n",
      rates_list(ports), rates_list(uploads), matrix_text(ranks, latency),
      matrix_text(ranks, bandwidth));
}

// A lognormal factor has the median 1, and the mean exp(σ²/2).
std::string step_text(const Probe& probe) {
  if (probe.steps.empty()) return "";
  double sigma = analysis::mean_of(probe.steps | std::views::values | std::ranges::to<ByRank>());
  sigma = sigma < kSmallJitter ? 0 : std::min(2.0, base::rounded(sigma, 2));
  ByRank times;
  for (const double mean : probe.steps | std::views::keys)
    times.push_back(in_ms(mean / std::exp(sigma * sigma / 2)));
  return fmt::format(
      "[cluster]\nstep_time = [{}]\n{}\n", base::joined(times, ", ", "\"{} ms\""),
      sigma > 0 ? fmt::format("jitter = {{ kind = \"lognormal\", sigma = {} }}\n", sigma) : "");
}

MeasuredSteps checks_of(const Probe& probe, const std::string& file) {
  MeasuredSteps checks{file, {}, {}};
  for (const auto& [algorithm, bytes, pause, seconds] : probe.checks)
    checks.rows.push_back(
        {1,
         {"algorithm.kind=" + algorithm, fmt::format("cluster.message_size={} B", bytes),
          pause > 0 ? fmt::format("cluster.step_time={} s", pause) : "cluster.step_time=1 ns"},
         seconds});
  return checks;
}

std::vector<double> differences_with(const std::string& network, std::size_t ranks,
                                     const MeasuredSteps& checks) {
  const std::string text = fmt::format(
      "topology = {{ family = \"{}\", nodes = {} }}\nworkload.dataset = \"quadratic\"\n"
      "run.steps = 4\n{}bucket = \"0 B\"\n",
      ranks > 3 ? "ring" : "complete", ranks, network);
  const auto load = [&](const std::vector<std::string>& overrides) {
    return scenarios::parse_scenario(text, {.file = checks.source}, overrides);
  };
  return calibrate(load({}), checks, {.file = checks.source, .load = load}).differences;
}

}  // namespace

// The throughputs already include TCP's headers and the limit of its window. Another kind of
// connection has to halve the squared error of Linux's default.
ProbedCluster probed_cluster(const std::string& file) {
  const Probe probe = read_probe(file);
  std::vector<const char*> kinds = {"{ headers = false }",
                                    "{ headers = false, slow_start_after_idle = false }"};
  if (probe.backend == "nccl") kinds.push_back("{ enabled = false }");
  ProbedCluster found{{}, checks_of(probe, file), {}};
  for (double least = INFINITY; const char* tcp : kinds) {
    const std::string network =
        fmt::format("[cluster.network]\ncollective = \"{}\"\ntcp = {}\nwindow = \"0 B\"\n{}",
                    probe.backend, tcp, links_text(probe));
    std::vector<double> differences = differences_with(network, probe.latency.size(), found.checks);
    double error = 0;
    for (const double one : differences) error += std::pow(std::log1p(one), 2);
    if (error >= least / 2) continue;
    least = error;
    found.toml = fmt::format("# Measured with {} ranks.\n{}{}", probe.latency.size(),
                             step_text(probe), network);
    found.differences = std::move(differences);
  }
  return found;
}

}  // namespace consim::run
