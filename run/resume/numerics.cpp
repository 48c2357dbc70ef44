#include "run/resume/numerics.h"

#include <fmt/format.h>
#include <gnu/libc-version.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <map>
#include <set>

#include "base/errors.h"
#include "base/joined.h"
#include "run/assembly/attack.h"
#include "run/assembly/federated.h"
#include "run/resume/numerics_text.h"
#include "sim/algorithms/list.h"
#include "sim/cluster/network_cost.h"

// Present only if BLAS is OpenBLAS.
extern "C" __attribute__((weak)) char* openblas_get_corename(void);

namespace consim::run {

using namespace scenarios;

namespace {

constexpr std::string_view kVersion = "calculations ";
constexpr std::string_view kListOfChanges = "run consim list numerics to see what changed";

bool trains_custom_model(const Scenario& scenario, const Assembly&) {
  const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload);
  return workload != nullptr && !scenario.run.timing_only &&
         std::holds_alternative<models::GivenNetwork>(workload->model);
}

// Whether version 14 may have changed the run: before it, trial steps could decide which state of a
// custom model is averaged, and which follows a client.
bool has_owned_state(const Scenario& scenario, const Assembly& parts) {
  const auto averages = [](const PhaseParts& phase) {
    return round_of(phase.algorithm).averages_buffers();
  };
  return trains_custom_model(scenario, parts) &&
         (std::ranges::any_of(parts.phases, averages) ||
          (parts.clients_take_turns && scenario.cluster.client_state.has_attributes()));
}

// Whether version 12 may have changed the run. Custom data can come from consim.dataset(), which
// augments without `workload.augment`.
bool augments_statistics(const Scenario& scenario, const Assembly& parts) {
  const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload);
  const sim::Learner* learner = parts.machine.learner.get();
  return workload != nullptr && !scenario.run.timing_only &&
         (learner != nullptr
              ? learner->statistics_parts() > 0 && learner->inputs().shape.size() == 3
              : recomputes_statistics(scenario)) &&
         (workload->augment || std::holds_alternative<models::GivenData>(workload->dataset));
}

bool uses_fastest_all_reduce(const Scenario& scenario, const Assembly&) {
  return scenario.cluster.network.collective == sim::AllReduce::kFastest;
}

// Whether version 16 may have changed the run's simulated times.
bool has_corrected_clock(const Scenario& scenario, const Assembly& parts) {
  using enum sim::AllReduce;
  const auto gossips_in_rounds = [](const PhaseParts& phase) {
    return gossips(phase) && !sim::is_asynchronous(sim::rule_of(phase.algorithm.rule)->mixing());
  };
  const auto is_refitted = [](const DeviceChoice& device) {
    const auto* name = std::get_if<std::string>(&device);
    return name != nullptr && (*name == "h100-sxm5-80gb" || *name == "h200-sxm5-141gb" ||
                               *name == "l40s-48gb" || *name == "rtx-4090");
  };
  const NetworkConfig& network = scenario.cluster.network;
  return std::ranges::any_of(parts.phases, gossips_in_rounds) || network.collective == kNccl ||
         network.collective == kBackend || network.collective == kFastest ||
         network.overhead.count() > 0 || network.host_bandwidth ||
         (!scenario.cluster.step_time && std::ranges::any_of(scenario.cluster.device, is_refitted));
}

// Whether version 16 may have moved the model's on_round_end in a run without gossip.
bool has_moved_hooks(const Scenario& scenario, const Assembly& parts) {
  const auto is_moved = [](const PhaseParts& phase) {
    const auto rule = sim::rule_of(phase.algorithm.rule);
    const std::vector<sim::Exchange> last = rule->exchanges({.periodic = true});
    const bool sends_model = !last.empty() && last.back().variables.has(sim::kModel);
    return sim::is_users_own(phase.algorithm.rule) ? rule->variables().size() > 0 : !sends_model;
  };
  const sim::Learner* learner = parts.machine.learner.get();
  return trains_custom_model(scenario, parts) &&
         (learner == nullptr || learner->layout().has_round_hooks) &&
         std::ranges::any_of(parts.phases, is_moved);
}

// Whether version 13 may have changed the run's simulated times.
bool has_measured_costs(const Scenario& scenario, const Assembly& parts) {
  const auto is_remeasured = [](const DeviceChoice& device) {
    const auto* name = std::get_if<std::string>(&device);
    return name != nullptr && (*name == "rtx-4090" || *name == "l40s-48gb" ||
                               *name == "b200-sxm-180gb" || *name == "mi300x-192gb");
  };
  const ClusterConfig& cluster = scenario.cluster;
  return uses_fastest_all_reduce(scenario, parts) ||
         (cluster.network.loss.probability > 0 &&
          std::ranges::any_of(parts.phases, may_all_reduce)) ||
         (!cluster.step_time && std::ranges::any_of(cluster.device, is_remeasured));
}

// Whether version 10 may have changed the run's simulated times.
bool has_refined_times(const Scenario& scenario, const Assembly&) {
  return scenario.cluster.network.collective == sim::AllReduce::kPipelinedRing ||
         (std::holds_alternative<NetworkWorkload>(scenario.workload) &&
          !scenario.cluster.step_time);
}

// Whether version 7 may have changed the run.
bool has_quorum_and_outages(const Scenario& scenario, const Assembly& parts) {
  if (std::holds_alternative<sim::NoOutages>(scenario.cluster.outages)) return false;
  return std::ranges::any_of(parts.phases, [](const PhaseParts& phase) {
    return phase.algorithm.quorum < 1 ||
           std::holds_alternative<sim::QuorumMeans>(sim::rule_of(phase.algorithm.rule)->mixing());
  });
}

// Whether one of the corrections of version 6 applies to the run.
bool is_corrected(const Scenario& scenario, const Assembly& parts) {
  const auto* file = std::get_if<sim::FabricFile>(&scenario.cluster.network.fabric);
  if (file != nullptr && file->has_other_headers) return true;
  const bool trains = !scenario.run.timing_only;
  if (trains && attacks_in_lock_step(scenario)) return true;
  return std::ranges::any_of(parts.phases, [&](const PhaseParts& phase) {
    const sim::RuleConfig& rule = phase.algorithm.rule;
    if (const auto* shatter = std::get_if<sim::Shatter::Config>(&rule))
      return trains && shatter->pieces > 1;
    return parts.clients_take_turns && std::holds_alternative<sim::FedAvg::Config>(rule);
  });
}

// Whether version 5 may have changed the run: it corrected the training and the metrics of custom
// models, and the counted work of attention in the Python package.
bool follows_pytorch(const Scenario& scenario, const Assembly& parts) {
  const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload);
  const sim::Learner* learner = parts.machine.learner.get();
  if (workload == nullptr || learner == nullptr) return false;
  return std::holds_alternative<models::GivenNetwork>(workload->model) ||
         (learner->inputs().text && learner->library().numerics.starts_with("PyTorch"));
}

// Whether version 4 evaluates a subset of the test set where earlier versions evaluated all of it.
bool leaves_out_texts(const Scenario& scenario, const Assembly& parts) {
  return parts.machine.leaves_out_tests && !scenario.run.timing_only &&
         !scenario.run.test_samples_evaluated;
}

// Whether version 3 changed what this phase computes.
bool follows_closer(const Scenario& scenario, const Assembly& parts, std::size_t i) {
  const PhaseParts& phase = parts.phases[i];
  const sim::RuleConfig& config = phase.algorithm.rule;
  const auto rule = sim::rule_of(config);
  const bool is_fixed = phase.topology->mixing.fixed();
  if (i > 0 && continues(parts, i) &&
      (rule->variables() != sim::VariableSet() || rule->period() > 1 || !is_fixed ||
       !phase.algorithm.control.none() || sim::extra_numbers(rule->mixing()) > 0))
    return true;
  if (rule->needs_new_statistics() && std::holds_alternative<NetworkWorkload>(scenario.workload))
    return true;
  const sim::LearningRate& rate = parts.learning_rate;
  const bool is_constant = rate == sim::LearningRate{.peak = rate.peak, .run = rate.run} &&
                           parts.optimizer_changes.empty();
  const sim::OptimizerChange* change = sim::in_force(parts.optimizer_changes, phase.start);
  const sim::Optimizer& optimizer = change != nullptr ? change->optimizer : parts.optimizer;
  const std::string name = sim::rule_name(config);
  const auto* dpa = std::get_if<sim::Dpa::Config>(&config);
  return name == "momentum_tracking" || (dpa != nullptr && dpa->period > 1) ||
         (!is_fixed && (name == "gradient_tracking" || name == "gt_nsgdm")) ||
         (!is_constant && (name == "decentlam" || name == "gut")) ||
         (rule->decays_parameters() && sim::decay_in_gradient(optimizer) != 0);
}

bool any_phase_follows_closer(const Scenario& scenario, const Assembly& parts) {
  for (std::size_t i = 0; i < parts.phases.size(); ++i)
    if (follows_closer(scenario, parts, i)) return true;
  return false;
}

// Whether a round ends early.
bool has_partial_rounds(const Assembly& parts) {
  const auto& spans = parts.rounds->config().spans;
  for (std::size_t i = 0; i < spans.size(); ++i) {
    const std::int64_t end = i + 1 < spans.size() ? spans[i + 1].start : parts.plan.steps;
    if ((end - spans[i].start) % spans[i].length != 0) return true;
  }
  return false;
}

// Whether an evaluation may use only some of the test samples.
bool limits_test_samples(const Scenario& scenario) {
  const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload);
  if (workload == nullptr || scenario.run.timing_only) return false;
  const RunConfig& run = scenario.run;
  return run.test_samples_evaluated ||
         (run.evaluate_local_models != sim::LocalModels::kNever && run.local_samples > 0) ||
         std::holds_alternative<models::TextFile>(workload->dataset) ||
         std::holds_alternative<models::Multi30k>(workload->dataset);
}

// Whether version 17 may have changed what the run trains or measures.
bool has_corrected_training(const Scenario& scenario, const Assembly& parts) {
  const auto averages_buffers = [](const PhaseParts& phase) {
    return round_of(phase.algorithm).averages_buffers();
  };
  return has_partial_rounds(parts) || limits_test_samples(scenario) ||
         scenario.run.stop_when != sim::StopWhen{} || !ddp_restarts(parts).empty() ||
         (trains_custom_model(scenario, parts) &&
          std::ranges::any_of(parts.phases, averages_buffers));
}

// Whether version 17 may have changed the run's simulated times or traffic.
bool has_corrected_costs(const Scenario&, const Assembly& parts) {
  const sim::Cluster& cluster = parts.machine.cluster;
  const bool books_ports =
      sim::sends_with_nccl(cluster) && cluster.link.sharing == sim::Sharing::kNic;
  const auto is_corrected = [&](const PhaseParts& phase) {
    sim::Variables variables;
    const auto rule = sim::make_rule(phase.algorithm.rule, variables);
    return sim::is_asynchronous(rule->mixing()) || (books_ports && gossips(phase)) ||
           std::ranges::any_of(all_exchanges(*rule), &sim::Exchange::delay) ||
           (variables.gathered().size() > 0 && may_all_reduce(phase));
  };
  return averages_gradients(parts.phases.front().algorithm) || cluster.fabric.is_store ||
         std::ranges::any_of(parts.phases, is_corrected);
}

bool no_run(const Scenario&, const Assembly&) { return false; }

// The predicates say whether the change may have affected a run. later_correction() calls them
// without a learner, in which case they must assume that it has what the change concerns.
struct Change {
  using Predicate = bool (*)(const Scenario&, const Assembly&);
  std::int64_t version;      ///< first numerics version with this change
  std::string_view what;     ///< description of the change
  Predicate training;        ///< for losses, metrics and models
  Predicate times = no_run;  ///< for simulated times and traffic alone
};
// The last version that changed the results of launched scripts, which have no Assembly.
constexpr std::int64_t kLastChangeOfScripts = 17;
constexpr std::array kChanges = {
    Change{2, "steps and messages take different simulated times", no_run,
           [](const Scenario&, const Assembly&) { return true; }},
    Change{3,
           "some algorithms follow their publications more closely, and keep their state across "
           "phases",
           any_phase_follows_closer},
    Change{4, "evaluations use a subset of long texts", leaves_out_texts},
    Change{5, "training, metrics and timing of Python models follow PyTorch more closely",
           follows_pytorch},
    Change{6,
           "omniscient attacks, FedAvg's traffic, Shatter's consensus distance and the columns of "
           "fabric files are corrected",
           is_corrected},
    Change{7, "with a quorum, offline nodes receive averages in order", has_quorum_and_outages},
    Change{8, "each node keeps all state of a custom model, and its optimizer gets that model",
           trains_custom_model},
    Change{9,
           "launched scripts find the scenario's GPU on every host, and their consensus distance "
           "covers the parameters that training reads",
           no_run},
    Change{10, "modeled compute times and the times of NCCL's collectives are more accurate",
           no_run, has_refined_times},
    Change{11, "the fastest all-reduce may be the pipelined ring, or hierarchical across regions",
           no_run, uses_fastest_all_reduce},
    Change{12, "batch-norm statistics are recomputed on augmented images", augments_statistics},
    Change{13,
           "collectives retransmit lost messages, the fastest all-reduce may be NCCL's or the "
           "butterfly, a script's collectives follow its backend, and four GPUs have measured "
           "efficiencies",
           no_run, has_measured_costs},
    Change{14,
           "declarations and PyTorch's categories decide which state of a custom model is averaged "
           "or follows its client",
           has_owned_state},
    Change{15,
           "in launched scripts, PyTorch's own code finds the simulated GPUs, and compiled code is "
           "fused",
           no_run},
    Change{16,
           "synchronous messages wait for their receivers, sends pay the costs of their library, "
           "overhead applies to each message, matrix products overlap their memory time, and a "
           "model's on_round_end runs between the update and the message",
           has_moved_hooks, has_corrected_clock},
    Change{
        17,
        "a run's last step ends its round, limits on samples take a random subset, bytes count "
        "when they leave, NCCL's messages take ports in the order of sending, sparse averages are "
        "gathered, and DDP starts from equal nodes at no cost",
        has_corrected_training, has_corrected_costs},
};
static_assert(kChanges.back().version == base::kNumericsVersion, "each version needs a row");

// The C library and LibTorch select their kernels by instruction set.
std::string_view instructions() {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("avx512f")) return "AVX-512";
  if (__builtin_cpu_supports("avx2")) return "AVX2";
#endif
  return "no AVX2";
}

// OpenBLAS selects its kernels by CPU model.
std::string blas() {
  return openblas_get_corename ? fmt::format("OpenBLAS for {}", openblas_get_corename())
                               : "another BLAS";
}

// Returns the numerics versions of all builds that computed part of the run.
std::set<std::int64_t> versions_of(const results::RootAttributes& attributes) {
  std::set<std::int64_t> versions = {attributes.numerics_version};
  const NumericsText later(attributes.continued_by);
  versions.insert(later.versions.begin(), later.versions.end());
  return versions;
}

// Assembles a stored run without its learner, and with arbitrary step times.
Assembly outline_of(Scenario scenario, const results::ResultFile& file) {
  Machine machine{.steps_per_epoch = steps_per_epoch(scenario).value_or(1)};
  if (!file.steps.empty() && file.steps.back().epoch > 0)
    machine.steps_per_epoch = std::max<std::int64_t>(
        1, std::llround(static_cast<double>(file.steps.back().step) / file.steps.back().epoch));
  if (std::ssize(file.cluster.client_batches) == clients(scenario))
    machine.client_batches = file.cluster.client_batches;
  scenario.run.timing_only = true;
  scenario.cluster.step_time = StepTimeConfig{{std::chrono::seconds{1}}};
  machine.cluster = make_cluster(scenario, {}, {file.work.message_bytes});
  return assemble_on(scenario, std::move(machine));
}

}  // namespace

NumericsText::NumericsText(std::string_view text)
    : networks(text.substr(std::min(text.find("networks: "), text.size()))),
      is_from_python(networks.starts_with("networks: PyTorch")) {
  for (std::size_t at = text.find(kVersion); at != std::string_view::npos;
       at = text.find(kVersion, at + 1))
    std::from_chars(text.data() + at + kVersion.size(), text.data() + text.size(),
                    versions.emplace_back(2));
}

std::map<std::int64_t, std::string_view> numerics_changes() {
  std::map<std::int64_t, std::string_view> texts;
  for (const Change& change : kChanges) texts[change.version] = change.what;
  return texts;
}

std::int64_t calculations(const Scenario& scenario, const Assembly& parts, std::int64_t program) {
  for (std::size_t i = kChanges.size(); i-- > 0;)
    if (kChanges[i].version <= program &&
        (kChanges[i].training(scenario, parts) || kChanges[i].times(scenario, parts)))
      return kChanges[i].version;
  return program;
}

std::int64_t later_correction(const Scenario& scenario, const results::ResultFile& file,
                              Corrections which) try {
  const std::int64_t program = file.summary.attributes.program_numerics;
  if (which == Corrections::kNone || program >= base::kNumericsVersion) return 0;
  if (scenario.script) return program < kLastChangeOfScripts ? kLastChangeOfScripts : 0;
  const Assembly parts = outline_of(scenario, file);
  std::int64_t latest = 0;
  for (const Change& change : kChanges)
    if (change.version > program && (change.training(scenario, parts) ||
                                     (which == Corrections::kAll && change.times(scenario, parts))))
      latest = change.version;
  return latest;
} catch (const base::InputError&) {
  return base::kNumericsVersion;  // a run that can't be examined may be affected
}

// The text may contain a second version, for the library that computes gradients.
std::string as_used(std::string text, const Scenario& scenario, const Assembly& parts) {
  const NumericsText parsed(text);
  std::size_t begin = 0;
  for (const std::int64_t program : parsed.versions) {
    begin = text.find(kVersion, begin);
    if (begin == std::string::npos) break;
    begin += kVersion.size();
    text.replace(begin, text.find(',', begin) - begin,
                 std::to_string(calculations(scenario, parts, program)));
  }
  return text;
}

std::string numerics(const Assembly& parts) {
  std::string text = fmt::format("{}{}, GCC {}, glibc {}, {}, {}", kVersion, base::kNumericsVersion,
                                 __GNUC__, gnu_get_libc_version(), instructions(), blas());
  if (!parts.machine.learner) return text;
  const sim::Library library = parts.machine.learner->library();
  if (library.numerics.empty()) return text;
  const std::string device = parts.machine.learner->device();
  return fmt::format("{}, networks: {} on {}", text, library.numerics,
                     device.substr(0, device.find(':')));
}

std::string difference(std::string_view before, std::string_view now) {
  const std::int64_t old = NumericsText(before).version(), version = NumericsText(now).version();
  if (version == old) return "may round differently";
  const bool keeps_messages = old < 16 && version >= 16;  // see Engine::is_legacy_
  return fmt::format("computes different results: its numerics version is {}, not {} ({}){}",
                     version, old, kListOfChanges,
                     keeps_messages ? ". This run's messages still don't wait for their receivers; "
                                      "start it over for the corrected times"
                                    : "");
}

std::string calculations_of(const results::RootAttributes& attributes) {
  return fmt::format("version {}", base::joined(versions_of(attributes), " and "));
}

std::string mixed_numerics(const std::vector<const results::ResultSummary*>& results) {
  std::map<std::string, std::vector<const results::ResultSummary*>> groups;
  std::set<std::int64_t> all;
  std::int64_t oldest_program = base::kNumericsVersion;
  for (const results::ResultSummary* result : results) {
    oldest_program = std::min(oldest_program, result->attributes.program_numerics);
    const std::set<std::int64_t> versions = versions_of(result->attributes);
    groups[calculations_of(result->attributes)].push_back(result);
    all.insert(versions.begin(), versions.end());
  }
  // If every build had the newest version that matters, all would have given the same results.
  if (all.size() < 2 || *all.rbegin() <= oldest_program) return {};
  std::vector<std::string> names;
  for (const auto& [versions, members] : groups)
    names.push_back(fmt::format("{} of {}, such as {}", members.size(), versions,
                                members.front()->path.string()));
  return fmt::format("these results come from different numerics versions: {}; {}",
                     base::joined(names, "; "), kListOfChanges);
}

}  // namespace consim::run
