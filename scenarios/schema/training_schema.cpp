#include <fmt/format.h>

#include <charconv>

#include "base/description/fields.h"
#include "base/description/tagged.h"
#include "scenarios/schema/scenario_schema.h"

namespace consim::scenarios {

using namespace description;

namespace {

// What every optimizer has beside its own keys.
Fields<OptimizerConfig> common_keys() {
  return Fields<OptimizerConfig>()
      .add(&OptimizerConfig::clip_norm, number({.least = 0, .most = 1e12}),
           {.name = "clip_norm",
            .doc = "a gradient with a larger norm is scaled down to this norm; 0: no clipping"})
      .add(&OptimizerConfig::decay_norms_and_biases, flag(),
           {.name = "decay_norms_and_biases",
            .doc = "whether weight decay also acts on biases and on the weights of normalisation "
                   "layers, that is, on all parameters of one dimension"})
      .add(&OptimizerConfig::foreach, flag(),
           {.name = "foreach",
            .doc = "how PyTorch updates the parameters, which affects only simulated time; true: a "
                   "few kernels for all tensors together, the default since PyTorch 2.0; false: "
                   "separate kernels for each tensor"})
      .add(&OptimizerConfig::learning_rate, sim::LearningRate::format(),
           {.name = "learning_rate",
            .doc = "the schedule of the learning rate; a number instead of the table is a constant "
                   "rate"});
}

template <class Rule>
Option<OptimizerConfig> optimizer(const Part<Rule>& part) {
  const auto rule = [](OptimizerConfig& one) -> auto& { return std::get<Rule>(one.rule); };
  Fields<OptimizerConfig> keys = part.keys.template inside<OptimizerConfig>(rule);
  return alternative_option<OptimizerConfig>({part.name, part.doc, keys.append(common_keys())},
                                             {.rule = Rule{}}, &OptimizerConfig::rule);
}

// What every algorithm that gossips has beside its own keys.
Fields<AlgorithmConfig> gossip() {
  return Fields<AlgorithmConfig>()
      .add(&AlgorithmConfig::gossip_rounds, whole<std::uint32_t>(1, 1000),
           {.name = "gossip_rounds",
            .doc = "exchanges with the neighbours in a step; with `control`, the smallest number"})
      .add(&AlgorithmConfig::control, sim::Control::format(),
           {.name = "control", .doc = "keeps the nodes' parameters close to each other"})
      .add(&AlgorithmConfig::mixing_scale, sim::MixingScale::format(),
           {.name = "mixing_scale",
            .doc = "weakens the mixing: each exchange computes X ← X + γ(W − I)X; a number instead "
                   "of the table is `value`"});
}

// What those have whose nodes can go on without slow ones.
Fields<AlgorithmConfig> quorum() {
  return Fields<AlgorithmConfig>()
      .add(&AlgorithmConfig::quorum, number({.above = 0, .most = 1}),
           {.name = "quorum",
            .doc = "fraction of the nodes that an average waits for; the others give up their "
                   "local steps and take the mean"})
      .add(&AlgorithmConfig::grace, duration(Zero::kAllowed),
           {.name = "grace", .doc = "how long it then waits for the others"});
}

template <class Rule>
Option<AlgorithmConfig> algorithm(const Part<Rule>& part) {
  const auto rule = [](AlgorithmConfig& one) -> auto& { return std::get<Rule>(one.rule); };
  Fields<AlgorithmConfig> keys = part.keys.template inside<AlgorithmConfig>(rule);
  if constexpr (!requires { Rule::kFixedExchanges; }) keys.append(gossip());
  if constexpr (requires { Rule::kHasQuorum; }) keys.append(quorum());
  return alternative_option<AlgorithmConfig>({part.name, part.doc, keys}, {.rule = Rule{}},
                                             &AlgorithmConfig::rule);
}

Fields<RunConfig> evaluation_keys() {
  Fields<RunConfig> fields;
  fields
      .add(&RunConfig::train_samples_evaluated, whole<std::int64_t>(0, 100'000'000),
           {.name = "train_samples_evaluated",
            .doc = "largest number of training samples in an evaluation"})
      .add(&RunConfig::test_samples_evaluated,
           optional(whole<std::int64_t>(1, 100'000'000),
                    fmt::format("all of them; {} with `dataset = \"text\"`", kTextsEvaluated)),
           {.name = "test_samples_evaluated",
            .doc = "largest number of test samples in an evaluation; the first ones"})
      .add(&RunConfig::evaluation_batch_size,
           optional(whole<std::int64_t>(1, 100'000'000),
                    "4 training batches, up to 500; built-in: 500, or 1 batch of text"),
           {.name = "evaluation_batch_size", .doc = "samples in a forward pass of an evaluation"})
      .add(
          &RunConfig::batch_norm_statistics,
          choice<BatchNormStatistics>({{"average", BatchNormStatistics::kAverage},
                                       {"recompute", BatchNormStatistics::kRecompute}}),
          {.name = "batch_norm_statistics",
           .doc = "batch-norm statistics of the averaged model in an evaluation; `average`: the "
                  "mean of the nodes' running statistics, but for algorithms that move x away from "
                  "where gradients are taken (dpa, slowmo, diloco, gasloc); too old in the first "
                  "epochs; `recompute`: its own, from the evaluated training samples, which costs "
                  "another forward pass over them"})
      .add(&RunConfig::evaluate_local_models,
           choice<sim::LocalModels>({{"never", sim::LocalModels::kNever},
                                     {"end", sim::LocalModels::kEnd},
                                     {"always", sim::LocalModels::kAlways}}),
           {.name = "evaluate_local_models",
            .doc =
                "in which evaluations each node's own model is evaluated too: in none, the last "
                "one or all; with `stop_when`, `end` means all, since each may be the last; costs "
                "`nodes` × `local_samples` forward passes"})
      .add(&RunConfig::evaluate_before_mixing, flag(),
           {.name = "evaluate_before_mixing",
            .doc = "in these evaluations, also evaluate each node's own model as it was before the "
                   "step's mixing"})
      .add(&RunConfig::local_samples, whole<std::int64_t>(0, 100'000'000),
           {.name = "local_samples",
            .doc = "test samples for the nodes' own models, at most; the first ones"})
      .add(&RunConfig::gradient_samples, whole<std::int64_t>(0, 100'000'000),
           {.name = "gradient_samples",
            .doc = "training samples for the gradient of the averaged model, at most; always the "
                   "same ones; 0: none; for a quadratic function the gradient is exact"})
      .add(
          &RunConfig::sharpness, flag(),
          {.name = "sharpness",
           .doc = "in each evaluation, measure the largest eigenvalue and the trace of the Hessian "
                  "on the `gradient_samples`; costs as much as 60 to 170 gradients of them"})
      .add(&RunConfig::translations, whole<std::int64_t>(0, 100'000'000),
           {.name = "translations",
            .doc =
                "test sentences that the averaged model translates in an evaluation, at most; "
                "their BLEU score is `test_bleu` in the result; only for networks that translate"});
  return fields;
}

}  // namespace

Format<OptimizerConfig> optimizer_format() {
  Tagged<OptimizerConfig> tagged("kind", "the optimizer, in PyTorch's conventions");
  for_each_part<sim::Optimizer>([&](const auto& part) { tagged.option(optimizer(part)); });
  return tagged.format({.section = true, .default_tag = "sgd"});
}

Format<AlgorithmConfig> algorithm_format() {
  Tagged<AlgorithmConfig> tagged("kind", "the algorithm");
  for_each_part<sim::RuleConfig>([&](const auto& rule) { tagged.option(algorithm(rule)); });
  return tagged.format({.section = true, .default_tag = "dsgd"});
}

Format<RunConfig> run_format() {
  const auto count = whole<std::int64_t>(0, kMaxEpochs);
  Fields<RunConfig> fields;
  fields
      .add(&RunConfig::epochs,
           optional(whole<std::int64_t>(1, kMaxEpochs), "steps are given instead"),
           {.name = "epochs",
            .doc = "passes over the training data; all nodes do equally many steps, so a node with "
                   "fewer samples than others repeats them"})
      .add(&RunConfig::steps,
           optional(whole<std::int64_t>(1, kMaxSteps), "epochs are given instead"),
           {.name = "steps", .doc = "number of local steps of each node, instead of `epochs`"})
      .add(&RunConfig::evaluate_every_epochs, count,
           {.name = "evaluate_every_epochs",
            .doc = "epochs between evaluations; the end is always evaluated; 0: only the end"})
      .add(&RunConfig::record_every_steps, whole<std::int64_t>(1, kMaxSteps),
           {.name = "record_every_steps", .doc = "steps between two rows of /steps"})
      .add(&RunConfig::checkpoint_every_epochs, count,
           {.name = "checkpoint_every_epochs",
            .doc = "epochs between checkpoints; there is also one every 5 minutes; 0: only these"})
      .append(evaluation_keys())
      .add(&RunConfig::estimates,
           choice<Estimates>({{"never", Estimates::kNever},
                              {"control", Estimates::kControl},
                              {"always", Estimates::kAlways}}),
           {.name = "estimates",
            .doc = "in which phases noise, smoothness and critical distance are estimated: none "
                   "(except for `critical` control), those with a target, or all; costs two "
                   "gradients of one node in every fourth step"})
      .add(&RunConfig::stop_when, sim::StopWhen::format(),
           {.name = "stop_when",
            .doc = "end the run with the first evaluation in which one of these holds"})
      .add(&RunConfig::timing_only, flag(),
           {.name = "timing_only", .doc = "simulate the time only, without training"})
      .add(&RunConfig::end_after_phase, optional(whole<std::int64_t>(0, 1000), "the last phase"),
           {.name = "end_after_phase",
            .doc = "end the run after this phase; epochs still refer to the whole run"});
  return table(fields, {.section = true});
}

namespace {

constexpr std::int64_t kMaxSamples = 100'000'000;

Fields<NetworkWorkload> network_keys() {
  Fields<NetworkWorkload> fields;
  fields
      .add(&NetworkWorkload::model, models::network_format(),
           {.name = "model", .doc = "the network", .required = true})
      .add(&NetworkWorkload::loss,
           optional(all_parts<models::Loss>("name", "the loss").format({.bare = true}),
                    "cross-entropy for classes and text, else the squared error"),
           {.name = "loss", .doc = "what training minimises"})
      .add(
          &NetworkWorkload::start_from, optional(models::StartFrom::format(), "a random start"),
          {.name = "start_from",
           .doc = "begin with the averaged model of an earlier run; a file instead of the table is "
                  "`file`"})
      .add(&NetworkWorkload::batch_size, whole<std::int64_t>(1, kMaxSamples),
           {.name = "batch_size", .doc = "batch size of a node"})
      .add(&NetworkWorkload::precision, models::precision_format(),
           {.name = "precision",
            .doc = "what layers compute in; `tf32`: matrix products of GPUs round their factors to "
                   "10 bits; `bfloat16`, `float16`: products and convolutions have 16 bits. It "
                   "changes the results. Simulated time follows `cluster.precision`"})
      .add(&NetworkWorkload::partition,
           all_parts<models::Dealing>(
               "kind", "how the samples are dealt out; all kinds but `iid` do it once for the run")
               .format({}),
           {.name = "partition", .doc = "which node has which samples"})
      .add(&NetworkWorkload::validation_samples, whole<std::int64_t>(0, kMaxSamples),
           {.name = "validation_samples",
            .doc = "hold out so many training samples and evaluate on them, not on the test "
                   "samples; they are the same for every seed; for choosing settings"})
      .add(&NetworkWorkload::augment, flag(),
           {.name = "augment",
            .doc = "shift training pictures by up to 4 pixels and mirror them, at random"});
  return fields;
}

// A network trained on these data, with the keys of both.
Option<WorkloadConfig> trained_on(const Option<models::DatasetConfig>& dataset) {
  const auto data = [](auto& workload) -> auto& { return workload.dataset; };
  const auto training = [](auto& workload) -> auto& { return std::get<NetworkWorkload>(workload); };
  const auto match = [match = dataset.match](const std::string& tag) {
    const std::optional<models::DatasetConfig> found = match(tag);
    return found ? std::optional<WorkloadConfig>(NetworkWorkload{.dataset = *found}) : std::nullopt;
  };
  const auto tag_of = [tag_of = dataset.tag_of](const WorkloadConfig& workload) {
    const auto* found = std::get_if<NetworkWorkload>(&workload);
    return found != nullptr ? tag_of(found->dataset) : std::nullopt;
  };
  Fields<NetworkWorkload> keys = dataset.fields.inside<NetworkWorkload>(data);
  keys.append(network_keys());
  return {dataset.names,
          dataset.note,
          dataset.doc,
          NetworkWorkload{.dataset = dataset.prototype},
          match,
          tag_of,
          keys.inside<WorkloadConfig>(training),
          dataset.pattern};
}

}  // namespace

Format<WorkloadConfig> workload_format() {
  Tagged<WorkloadConfig> tagged("dataset", "the data, or a function to minimise");
  const Part<models::QuadraticConfig> quadratic = models::QuadraticConfig::part();
  tagged.option(named_option<WorkloadConfig>(
      {quadratic.name, quadratic.doc,
       quadratic.keys.inside<WorkloadConfig>(
           [](auto& workload) -> auto& { return std::get<models::QuadraticConfig>(workload); })},
      models::QuadraticConfig{.dimension = 64, .noise = 1, .steps_per_epoch = 100},
      std::holds_alternative<models::QuadraticConfig, models::QuadraticConfig, NetworkWorkload>));
  const auto datasets = all_parts<models::DatasetConfig>("dataset", "");
  for (const auto& dataset : datasets.options()) tagged.option(trained_on(dataset));
  return tagged.format({.section = true});
}

namespace {

// Its keys are described at [topology].
Format<topologies::TopologySpec> phase_topology() {
  Format<topologies::TopologySpec> format = topologies::topology_format();
  format.allowed = "a table with the keys of `[topology]`";
  format.inner.clear();
  format.section = false;
  return format;
}

// Its keys are described at [algorithm].
Format<AlgorithmConfig> phase_algorithm() {
  Format<AlgorithmConfig> format = algorithm_format();
  format.allowed = "a table with the keys of `[algorithm]`";
  format.inner.clear();
  format.section = false;
  return format;
}

constexpr std::string_view kDecay = "lr_decay";
constexpr int kMostDecays = 1000;

// "lr_decay:2" -> 2.
std::optional<int> decay_number(std::string_view text) {
  if (!text.starts_with(kDecay) || text.substr(kDecay.size()).size() < 2) return std::nullopt;
  const std::string_view digits = text.substr(kDecay.size() + 1);
  int number = 0;
  const char* end = digits.data() + digits.size();
  const auto [rest, error] = std::from_chars(digits.data(), end, number);
  const bool good = text[kDecay.size()] == ':' && error == std::errc{} && rest == end &&
                    digits.front() != '0' && number >= 1 && number <= kMostDecays;
  return good ? std::optional(number) : std::nullopt;
}

// A misspelt name with a number that would do.
std::string suggested_decay(const std::string& text) {
  const std::size_t colon = text.find(':');
  const std::vector<std::string> names = {std::string(kDecay)};
  if (colon == std::string::npos || base::nearest(text.substr(0, colon), names).empty()) return {};
  const std::string suggestion = fmt::format("{}{}", kDecay, text.substr(colon));
  return decay_number(suggestion) ? suggestion : std::string();
}

Format<PhaseEnd> phase_end() {
  const Format<double> fraction = number({.above = 0, .most = 1});
  const std::string allowed =
      fmt::format("{}, or \"{}:k\" with k from 1 to {}", fraction.allowed, kDecay, kMostDecays);
  const auto read = [=](const Value& value, const At& at, PhaseEnd& out) {
    const auto* text = value.get<std::string>();
    const auto* part = value.get<double>();
    const auto* whole = value.get<std::int64_t>();
    if (const auto found = text == nullptr ? std::nullopt : decay_number(*text))
      out = LearningRateDecay{*found};
    else if (part != nullptr && *part > 0 && *part <= 1)
      out = *part;
    else if (whole != nullptr && *whole == 1)
      out = 1.0;
    else
      return at.unexpected(value, allowed, text == nullptr ? "" : suggested_decay(*text));
    return true;
  };
  const auto write = [=](const PhaseEnd& end) {
    if (const auto* decay = std::get_if<LearningRateDecay>(&end))
      return Value{fmt::format("{}:{}", kDecay, decay->number), {}};
    return fraction.write(std::get<double>(end));
  };
  const auto schema = [=] {
    return either_schema(fraction.schema(),
                         pattern_schema(fmt::format("{}:[1-9][0-9]{{0,3}}", kDecay)));
  };
  return {allowed, schema, read, write};
}

// Its keys are described at [optimizer.learning_rate].
Format<sim::LearningRate> phase_learning_rate() {
  Format<sim::LearningRate> format = sim::LearningRate::format();
  format.allowed += " with the keys of `[optimizer.learning_rate]`";
  format.inner.clear();
  format.section = false;
  return format;
}

Format<PhaseOptimizer> phase_optimizer() {
  const std::string absent = "the scenario's";
  Fields<PhaseOptimizer> fields;
  fields
      .add(&PhaseOptimizer::momentum, optional(number({.least = 0, .below = 1}), absent),
           {.name = "momentum", .doc = "μ; the momentum gathered so far is kept"})
      .add(&PhaseOptimizer::nesterov, optional(flag(), absent),
           {.name = "nesterov", .doc = "use Nesterov momentum; needs momentum > 0"})
      .add(&PhaseOptimizer::weight_decay, optional(number({.least = 0, .most = 1e6}), absent),
           {.name = "weight_decay",
            .doc = "this factor times the parameters is added to the gradient"})
      .add(&PhaseOptimizer::learning_rate_factor, number({.above = 0, .most = 1e6}),
           {.name = "learning_rate_factor", .doc = "factor on the learning rate in this phase"})
      .add(&PhaseOptimizer::learning_rate, optional(phase_learning_rate(), absent),
           {.name = "learning_rate",
            .doc = "another schedule, as if the whole run had it; a number is a constant rate"});
  Format<PhaseOptimizer> format = table(fields, {.section = true});
  format.section = false;
  return format;
}

}  // namespace

Format<std::vector<Phase>> phases_format() {
  Fields<Phase> fields;
  fields
      .add(&Phase::until, optional(phase_end(), "until_epoch is given instead"),
           {.name = "until",
            .doc = "when the phase ends, as a fraction of the training; `\"lr_decay:k\"`: at the "
                   "k-th decay of `[optimizer.learning_rate]`",
            .default_text = "`until_epoch` is given instead; of the last phase `1.0`"})
      .add(&Phase::until_epoch,
           optional(whole<std::int64_t>(1, kMaxEpochs), "until is given instead"),
           {.name = "until_epoch", .doc = "the last epoch of the phase"})
      .add(&Phase::algorithm, optional(phase_algorithm(), "the scenario's"),
           {.name = "algorithm", .doc = "how the nodes agree in this phase"})
      .add(&Phase::optimizer, optional(phase_optimizer(), "the scenario's"),
           {.name = "optimizer", .doc = "settings of the optimizer that differ in this phase"})
      .add(&Phase::topology, optional(phase_topology(), "the scenario's"),
           {.name = "topology", .doc = "whom the nodes gossip with in this phase"});
  return tables_of(table(fields, {.section = true}), "one, the whole run");
}

}  // namespace consim::scenarios
