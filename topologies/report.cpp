#include "topologies/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>

#include "base/printable.h"
#include "topologies/contraction.h"
#include "topologies/graph_structure.h"
#include "topologies/optimal_weights.h"

namespace consim::topologies {

namespace {

// Size limits for the measures that need dense matrix powers.
constexpr int kMaxNodesForPowers = 1024;
constexpr int kMaxNodesForUnbalancedPowers = 200;
constexpr double kExact = 1e-13;  // a smaller contraction counts as exact averaging

void check_numbers(const std::vector<double>& values, const char* key, bool zero_allowed,
                   std::vector<base::Problem>& problems) {
  for (const double value : values) {
    if ((0 < value || (zero_allowed && value == 0)) && value < 1) continue;
    problems.push_back(
        {.key = key,
         .what = fmt::format("{} is out of range", value),
         .allowed = fmt::format("expected 0 {} {} < 1", zero_allowed ? "<=" : "<", key)});
  }
}

void check_options(const AnalyzeOptions& options) {
  std::vector<base::Problem> problems;
  check_numbers(options.gammas, "gamma", true, problems);
  check_numbers(options.fractions, "fraction", false, problems);
  if (options.tolerance) check_numbers({*options.tolerance}, "tolerance", false, problems);
  if (!problems.empty()) throw base::InputError(std::move(problems));
}

void add_note(TopologyReport& report, const std::string& sentence) {
  if (sentence.empty()) return;
  report.note = report.note ? *report.note + "; " + sentence : sentence;
}

void describe_graph(TopologyReport& report, const Topology& topology) {
  const FamilyFacts known = facts(topology.spec);
  const Symmetry symmetry = known.period == 1 ? known.symmetry : Symmetry::kNone;
  const GraphStructure found = structure(topology.graph, symmetry);
  report.spec = to_string(topology.spec);
  report.family = family_name(topology.spec);
  report.nodes = topology.graph.nodes();
  report.edges = topology.graph.edges();
  report.directed = topology.graph.directed();
  report.connected = found.connected;
  report.bipartite = found.bipartite;
  report.degree_min = found.degree_min;
  report.degree_max = found.degree_max;
  report.diameter = found.diameter;
  add_note(report, known.note);
  if (found.connected && !found.diameter)
    add_note(report, "the diameter isn't computed, because the graph is too large");
}

void describe_matrix(TopologyReport& report, const Topology& topology, const MixingCheck& check) {
  report.mixing = to_string(topology.spec.mixing);
  report.symmetric = check.symmetric();
  report.row_stochastic = check.row_stochastic();
  report.doubly_stochastic = check.doubly_stochastic();
  report.max_row_sum_error = check.max_row_sum_error;
  report.max_column_sum_error = check.max_column_sum_error;
  add_note(report, topology.note);
  add_note(report, warnings(check));
}

void describe_traffic(TopologyReport& report, std::span<const MixingMatrix> rounds) {
  const double share = 1.0 / static_cast<double>(rounds.size());
  for (const MixingMatrix& w : rounds) {
    const RoundTraffic round = traffic(w);
    report.messages_per_round += share * round.mean;
    report.busiest_per_round += share * round.busiest;
  }
}

// A static mixing matrix with its analysis.
struct Fixed {
  const MixingMatrix& w;
  const MixingCheck& check;
  const Spectrum& spectrum;
  const KnownEigenvalues* known;
};

std::optional<Estimate> neighbours(const Fixed& fixed, const TopologyReport& report, double gamma) {
  if (!report.row_stochastic) return std::nullopt;
  const auto exact = [](const std::optional<double>& value) {
    return value ? std::optional(Estimate{*value}) : std::nullopt;
  };
  const std::optional<Eigenvalues>& all = fixed.spectrum.eigenvalues;
  if (fixed.known != nullptr) return exact(effective_neighbours(*fixed.known, gamma));
  if (all && all->real) return exact(effective_neighbours(*all, gamma));
  if (fixed.w.nodes() <= kMaxNodesForPowers) return exact(effective_neighbours(fixed.w, gamma));
  if (!report.doubly_stochastic || !(gamma * *fixed.spectrum.beta * *fixed.spectrum.beta < 1))
    return std::nullopt;
  return estimate_effective_neighbours(fixed.w, gamma, {.symmetric = report.symmetric});
}

std::optional<std::int64_t> rounds(const Fixed& fixed, const TopologyReport& report,
                                   double fraction) {
  const MixingMatrix& w = fixed.w;
  const std::optional<double> gap = fixed.spectrum.spectral_gap;
  if (w.nodes() == 1) return 0;
  if (gap && (report.symmetric || fixed.spectrum.normal)) return rounds_by_gap(*gap, fraction);
  if (!fixed.check.rooted) return std::nullopt;
  if (report.doubly_stochastic && w.nodes() <= kMaxNodesForPowers)
    return rounds_by_products({&w, 1}, fraction);
  if (report.row_stochastic && w.nodes() <= kMaxNodesForUnbalancedPowers)
    return rounds_to_average(w, fraction);
  return std::nullopt;
}

// Computes rounds_to_agreement for matrices that aren't doubly stochastic.
std::optional<std::int64_t> rounds_of_agreement(std::span<const MixingMatrix> rounds,
                                                const MixingCheck& check, double fraction) {
  if (!check.row_stochastic() || !check.rooted || rounds.front().nodes() > kMaxNodesForPowers)
    return std::nullopt;
  return rounds_by_products(rounds, fraction);
}

void describe_agreement(TopologyReport& report, const Fixed& fixed,
                        const std::vector<double>& fractions) {
  if (report.doubly_stochastic) {
    report.rounds_to_agreement = report.rounds_to;
    report.node_share_min = report.node_share_max = 1;
    return;
  }
  for (const double fraction : fractions)
    report.rounds_to_agreement.push_back(
        {fmt::format("{}", fraction), rounds_of_agreement({&fixed.w, 1}, fixed.check, fraction)});
  if (!report.row_stochastic || !fixed.check.rooted || fixed.w.nodes() > kMaxNodesForPowers) return;
  const std::vector<double> shares = shares_of_agreement(fixed.w);
  // A node that no other node receives from has weight 0, which may round to a negative number.
  report.node_share_min = std::max(0.0, std::ranges::min(shares));
  report.node_share_max = std::ranges::max(shares);
}

void describe_averaging(TopologyReport& report, const std::vector<double>& gammas,
                        const std::function<std::optional<Estimate>(double gamma)>& value) {
  for (const double gamma : gammas) {
    const std::string key = fmt::format("{}", gamma);
    const std::optional<Estimate> found = value(gamma);
    report.effective_neighbours.push_back({key, std::nullopt});
    report.effective_neighbours_error.push_back({key, std::nullopt});
    if (!found) continue;
    report.effective_neighbours.back().value = found->value;
    report.effective_neighbours_error.back().value = found->standard_error;
  }
}

void describe_rounds(TopologyReport& report, const std::vector<double>& fractions,
                     const std::function<std::optional<std::int64_t>(double fraction)>& least) {
  for (const double fraction : fractions)
    report.rounds_to.push_back({fmt::format("{}", fraction), least(fraction)});
}

void describe_spectrum(TopologyReport& report, Spectrum& found, const AnalyzeOptions& options) {
  report.lambda2 = found.lambda2;
  report.lambda_n = found.lambda_n;
  report.beta = found.beta;
  report.spectral_gap = found.spectral_gap;
  report.p = found.p;
  if (found.method) report.method = to_string(*found.method);
  report.residual = found.residual;
  report.iterations = found.iterations;
  report.converged = found.converged;
  report.period_contraction = found.beta;
  report.slem = found.slem;
  report.contraction_per_round = found.beta ? found.beta : found.slem;
  if (options.eigenvalues) report.eigenvalues = std::move(found.eigenvalues);
  add_note(report, found.note);
}

void describe_fixed(TopologyReport& report, const Topology& topology, const MixingCheck& check,
                    const AnalyzeOptions& options) {
  const MixingMatrix& w = topology.mixing.at(0);
  const std::optional<KnownEigenvalues> known = known_eigenvalues(topology);
  const KnownEigenvalues* values = known ? &*known : nullptr;
  if (known == std::nullopt && w.nodes() > options.spectrum_up_to) {
    add_note(report, fmt::format("the spectrum isn't computed for more than {} nodes",
                                 options.spectrum_up_to));
    describe_averaging(report, options.gammas, [](double) { return std::nullopt; });
    describe_rounds(report, options.fractions, [](double) { return std::nullopt; });
    report.rounds_to_agreement = report.rounds_to;
    return;
  }
  Spectrum found = spectrum(w, check,
                            {.method = options.method,
                             .eigenvalues = options.eigenvalues,
                             .fiedler = options.fiedler,
                             .limits = options.limits,
                             .tolerance = options.tolerance,
                             .threads = options.threads,
                             .known = values});
  const Fixed fixed{w, check, found, values};
  describe_averaging(report, options.gammas,
                     [&](double gamma) { return neighbours(fixed, report, gamma); });
  describe_rounds(report, options.fractions,
                  [&](double fraction) { return rounds(fixed, report, fraction); });
  describe_agreement(report, fixed, options.fractions);
  if (!found.fiedler.empty()) {
    report.bisection = bisection_estimate(topology.graph, found.fiedler);
    report.fiedler_vector = std::move(found.fiedler);
  }
  if (topology.spec.mixing == Mixing{MixingRule::kFastest})
    report.beta_lower_bound = fastest_mixing(topology.graph).lower_bound;
  describe_spectrum(report, found, options);
}

void describe_period(TopologyReport& report, std::span<const MixingMatrix> rounds,
                     const MixingCheck& check, const AnalyzeOptions& options) {
  const bool known = report.doubly_stochastic;
  if (known) {
    report.period_contraction = period_contraction(rounds);
    report.contraction_per_round =
        *report.period_contraction < kExact
            ? 0
            : std::pow(*report.period_contraction, 1.0 / static_cast<double>(rounds.size()));
  }
  describe_averaging(report, options.gammas, [](double) { return std::nullopt; });
  describe_rounds(report, options.fractions, [&](double fraction) -> std::optional<std::int64_t> {
    if (!known || report.nodes > kMaxNodesForPowers) return std::nullopt;
    return rounds_by_products(rounds, fraction);
  });
  report.rounds_to_agreement = report.rounds_to;
  if (known) return;
  for (std::size_t i = 0; i < options.fractions.size(); ++i)
    report.rounds_to_agreement[i].value = rounds_of_agreement(rounds, check, options.fractions[i]);
}

// A family's closed-form contraction holds for its default mixing rule. Another rule may give the
// same matrices; all rounds have the same structure, so comparing the first is enough.
bool has_usual_weights(const Topology& topology, const FamilyFacts& known) {
  const Mixing usual = default_mixing(known);
  if (topology.spec.mixing == usual) return true;
  return usual.rule != MixingRule::kNative &&
         topology.mixing.draw(0) == mixing_matrix({topology.spec.family, usual}, 0);
}

void describe_random(TopologyReport& report, const Topology& topology,
                     const AnalyzeOptions& options) {
  const FamilyFacts known = facts(topology.spec);
  if (known.traffic) {
    report.messages_per_round = known.traffic->mean;
    report.busiest_per_round = known.traffic->busiest;
  }
  if (known.mean_square_contraction && has_usual_weights(topology, known)) {
    report.p = 1 - *known.mean_square_contraction;
    report.contraction_per_round = std::sqrt(*known.mean_square_contraction);
    report.method = to_string(SpectrumMethod::kClosedForm);
  }
  describe_averaging(report, options.gammas, [](double) { return std::nullopt; });
  describe_rounds(report, options.fractions, [](double) { return std::nullopt; });
  report.rounds_to_agreement = report.rounds_to;
}

}  // namespace

TopologyReport analyze(const TopologySpec& spec, const AnalyzeOptions& options) {
  check_options(options);
  return analyze(make_topology(spec), options);
}

TopologyReport analyze(const Topology& topology, const AnalyzeOptions& options) {
  check_options(options);
  if (!topology.mixing.fixed() && options.method != SpectrumMethod::kAuto)
    throw base::InputError({.file = to_string(topology.spec),
                            .key = "method",
                            .what = "a time-varying topology has no spectrum",
                            .allowed = "use auto"});
  TopologyReport report;
  const std::int64_t period = topology.mixing.period();
  report.period = period;
  describe_graph(report, topology);
  const std::vector<MixingMatrix> drawn =
      period == 0 ? std::vector{topology.mixing.draw(0)} : std::vector<MixingMatrix>{};
  const std::span<const MixingMatrix> rounds = period == 0 ? drawn : topology.mixing.rounds();
  const MixingCheck check = check_mixing(topology);
  describe_matrix(report, topology, check);
  describe_traffic(report, rounds);
  if (period == 1)
    describe_fixed(report, topology, check, options);
  else if (period == 0)
    describe_random(report, topology, options);
  else
    describe_period(report, rounds, check, options);
  if (options.eigenvalues && !report.eigenvalues && !topology.mixing.fixed())
    add_note(report, "there are no eigenvalues, because the graph changes from round to round");
  if (options.fiedler && !report.fiedler_vector)
    add_note(report,
             "there is no Fiedler vector, because it requires a static, symmetric, connected W");
  return report;
}

// The human-readable output of `consim topology`.

namespace {

void add_line(std::string& text, std::string_view label, const std::string& content) {
  text += fmt::format("  {:<15}{}\n", label, base::printable(content));
}

std::string range(std::int64_t low, std::int64_t high) {
  return low == high ? fmt::format("{}", low) : fmt::format("{} to {}", low, high);
}

// Formats a number, printing rounding noise as 0.
std::string short_number(double x) { return fmt::format("{:.10g}", std::abs(x) < 1e-13 ? 0 : x); }

std::string share_range(double low, double high) {
  return fmt::format("{:.4g} to {:.4g}", low < 1e-12 ? 0 : low, high);
}

std::string plural(std::int64_t count, std::string_view word) {
  return fmt::format("{} {}{}", count, word, count == 1 ? "" : "s");
}

std::string graph_line(const TopologyReport& report) {
  std::string line = plural(report.nodes, "node") + ", ";
  line += plural(report.edges, "edge");
  line += report.directed ? ", directed" : ", undirected";
  line += report.connected  ? ", connected"
          : report.directed ? ", NOT strongly connected"
                            : ", NOT connected";
  if (report.bipartite) line += ", bipartite";
  line += fmt::format("; degree {}", range(report.degree_min, report.degree_max));
  if (report.diameter) line += fmt::format("; diameter {}", *report.diameter);
  return line;
}

std::string matrix_line(const TopologyReport& report) {
  std::string line = fmt::format("{} weights, {}", report.mixing,
                                 report.symmetric ? "symmetric" : "not symmetric");
  line += report.doubly_stochastic ? ", doubly stochastic"
          : report.row_stochastic  ? ", row-stochastic only"
                                   : ", not stochastic";
  return line + fmt::format("; row sums within {:.2g} of 1, column sums within {:.2g}",
                            report.max_row_sum_error, report.max_column_sum_error);
}

std::string contraction_line(const TopologyReport& report) {
  // Print enough digits that a tiny gap doesn't appear as 0, or β as 1.
  const bool slow = std::abs(*report.spectral_gap) < 1e-9;
  std::string line =
      fmt::format("beta = {}, spectral gap 1 - beta = {:.10g}, p = 1 - beta^2 = {:.10g}",
                  slow ? fmt::format("{:.16g}", *report.beta) : short_number(*report.beta),
                  *report.spectral_gap, *report.p);
  if (!report.method) return line;
  line += fmt::format(" ({}", *report.method);
  if (report.residual) line += fmt::format(", residual {:.1e}", *report.residual);
  if (report.iterations) line += fmt::format(", {}", plural(*report.iterations, "iteration"));
  line += report.converged ? ")" : ", NOT converged)";
  return line;
}

// A W that isn't doubly stochastic converges to a weighted average.
std::string slem_line(const TopologyReport& report) {
  std::string line =
      fmt::format("|lambda_2| = {}, the asymptotic factor per round", short_number(*report.slem));
  if (report.node_share_max)
    line += fmt::format("; node weights in the consensus are {} times 1/n",
                        share_range(*report.node_share_min, *report.node_share_max));
  return line;
}

std::string sequence_line(const TopologyReport& report) {
  std::string line = report.period == 0 ? std::string("rounds never repeat")
                                        : "period of " + plural(report.period, "round");
  if (report.period_contraction)
    line += fmt::format(", which leaves at most {} of the disagreement",
                        short_number(*report.period_contraction));
  if (report.p) line += fmt::format(", p = {} (mean square)", short_number(*report.p));
  if (report.contraction_per_round)
    line += fmt::format("; {} per round", short_number(*report.contraction_per_round));
  return line;
}

// Returns "" if the numbers of rounds are unknown.
std::string rounds_line(const TopologyReport& report) {
  std::string line;
  const bool never = report.symmetric && report.spectral_gap && *report.spectral_gap <= 0;
  for (const Keyed<std::int64_t>& entry : report.rounds_to_agreement) {
    if (!entry.value && !never) continue;
    if (!line.empty()) line += ", ";
    line += entry.value ? plural(*entry.value, "round") : std::string("never");
    line += fmt::format(" to {} of the disagreement", entry.key);
  }
  return line;
}

std::string neighbours_line(const TopologyReport& report) {
  std::string line;
  for (std::size_t i = 0; i < report.effective_neighbours.size(); ++i) {
    const Keyed<double>& entry = report.effective_neighbours[i];
    const double error = report.effective_neighbours_error[i].value.value_or(0);
    if (!entry.value) continue;
    if (!line.empty()) line += ", ";
    line += error > 0 ? fmt::format("{:.5g} ± {:.1g}", *entry.value, error)
                      : fmt::format("{:.6g}", *entry.value);
    line += fmt::format(" at gamma {}", entry.key);
  }
  return line;
}

std::string eigenvalue(const std::complex<double>& value, bool real) {
  if (real) return short_number(value.real());
  const char* sign = value.imag() < 0 ? "-" : "+";
  return fmt::format("{} {} {}i", short_number(value.real()), sign,
                     short_number(std::abs(value.imag())));
}

}  // namespace

std::string describe(const TopologyReport& report) {
  std::string text = base::printable(report.spec) + '\n';
  add_line(text, report.period == 0 ? "first round" : "graph", graph_line(report));
  add_line(text, "mixing matrix", matrix_line(report));
  if (report.lambda2 && report.lambda_n)
    add_line(text, "spectrum",
             fmt::format("lambda_2 = {}, lambda_n = {}", short_number(*report.lambda2),
                         short_number(*report.lambda_n)));
  if (report.beta)
    add_line(text, "contraction", contraction_line(report));
  else if (report.period != 1)
    add_line(text, "contraction", sequence_line(report));
  else if (report.slem)
    add_line(text, "contraction", slem_line(report));
  if (const std::string line = rounds_line(report); !line.empty())
    add_line(text, "agreement", line);
  if (report.beta_lower_bound)
    add_line(text, "best possible",
             fmt::format("beta >= {} for any weights >= 0 (proven)",
                         short_number(*report.beta_lower_bound)));
  if (report.bisection)
    add_line(text, "bisection",
             fmt::format("about {} (an upper bound)", plural(*report.bisection, "edge")));
  if (const std::string line = neighbours_line(report); !line.empty())
    add_line(text, "averages over", line + " (effective number of neighbors)");
  if (report.note) add_line(text, "note", *report.note);
  if (report.eigenvalues) {
    text += "  eigenvalues\n";
    for (const std::complex<double>& value : report.eigenvalues->values)
      text += fmt::format("    {}\n", eigenvalue(value, report.eigenvalues->real));
  }
  if (report.fiedler_vector) {
    text += "  Fiedler vector\n";
    for (const double x : *report.fiedler_vector) text += fmt::format("    {}\n", short_number(x));
  }
  return text;
}

namespace {

template <class F>
concept HasLaplacian = requires(const F& family) { laplacian_eigenvalues(family); };
template <class F>
concept HasNative = requires(const F& family) { native_eigenvalues(family); };

// Returns the common value of the stored off-diagonal weights, or nullopt if they differ.
std::optional<double> equal_weight(const MixingMatrix& w) {
  std::optional<double> equal;
  for (int i = 0; i < w.nodes(); ++i)
    for (const MixingWeight& entry : w.row(i)) {
      if (entry.column == i) continue;
      if (equal.value_or(entry.weight) != entry.weight) return std::nullopt;
      equal = entry.weight;
    }
  return equal;
}

template <class Values>
KnownEigenvalues scaled(const Values& values, double factor) {
  KnownEigenvalues result;
  result.reserve(values.size());
  for (const auto& value : values) result.emplace_back(factor * value);
  return result;
}

template <class F>
std::optional<KnownEigenvalues> by_formula(const F& family, const Topology& topology) {
  if constexpr (HasNative<F>)
    if (topology.spec.mixing.rule == MixingRule::kNative)
      return scaled(native_eigenvalues(family), topology.spec.mixing.lazy ? 0.5 : 1.0);
  if constexpr (HasLaplacian<F>) {
    const MixingMatrix& w = topology.mixing.at(0);
    if (w.nodes() == 1) return KnownEigenvalues(1);
    // A matrix from a file may have a different sparsity pattern than the graph.
    if (topology.spec.mixing.rule == MixingRule::kFile ||
        w.nonzeros() != topology.graph.arcs() + w.nodes())
      return std::nullopt;
    if (const std::optional<double> weight = equal_weight(w))
      return scaled(laplacian_eigenvalues(family), *weight);
  }
  return std::nullopt;
}

}  // namespace

std::optional<KnownEigenvalues> known_eigenvalues(const Topology& topology) {
  if (!topology.mixing.fixed()) return std::nullopt;
  return std::visit([&](const auto& family) { return by_formula(family, topology); },
                    topology.spec.family);
}

}  // namespace consim::topologies
