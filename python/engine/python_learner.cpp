#include "python/engine/python_learner.h"

#include <nanobind/ndarray.h>
#include <nanobind/stl/array.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>
#include <variant>

#include "base/numerics_version.h"
#include "base/random.h"
#include "models/partition.h"
#include "python/engine/callback.h"
#include "python/engine/counted_work.h"
#include "python/engine/values.h"

namespace consim::python {
namespace {

template <class T>
std::vector<T> numbers(nb::handle array) {
  const auto view =
      nb::cast<nb::ndarray<const T, nb::ndim<1>, nb::c_contig, nb::device::cpu>>(array);
  return {view.data(), view.data() + view.size()};
}

// Names and shapes, in the order of the row.
std::vector<sim::ParameterBlock> blocks_of(nb::handle tensors) {
  std::vector<sim::ParameterBlock> blocks;
  std::int64_t offset = 0;
  for (nb::handle tensor : tensors) {
    auto shape = nb::cast<std::vector<std::int64_t>>(tensor[1]);
    const std::int64_t size = models::count_of(shape);
    blocks.push_back({nb::cast<std::string>(tensor[0]), std::move(shape), offset, size});
    offset += size;
  }
  return blocks;
}

sim::ModelInputs inputs_of(nb::handle inputs) {
  return {.shape = nb::cast<std::vector<std::int64_t>>(inputs.attr("shape")),
          .outputs = nb::cast<std::int64_t>(inputs.attr("outputs")),
          .text = nb::cast<bool>(inputs.attr("text")),
          .mean = nb::cast<std::vector<double>>(inputs.attr("mean")),
          .deviation = nb::cast<std::vector<double>>(inputs.attr("deviation"))};
}

// Python checks every copy against the array's size, so no model can reach beyond a row.
template <class T>
nb::object view_of(const T* data, std::size_t size) {
  static T nothing{};  // NumPy would allocate for a null pointer
  return nb::cast(nb::ndarray<nb::numpy, T>(size == 0 ? &nothing : const_cast<T*>(data), 1, &size,
                                            nb::handle()),
                  nb::rv_policy::reference);
}

nb::object view_of(sim::ConstRow row) {
  return view_of(row.as<float>().data(), static_cast<std::size_t>(row.size()));
}

nb::object view_of(const std::vector<std::int64_t>& samples) {
  return view_of(samples.data(), samples.size());
}

// The keys of the scenario that Python applies: batches.Settings.
nb::dict python_keys(const models::NetworkLearnerConfig& config) {
  nb::dict settings;
  settings["seed"] = config.seed;
  settings["batch_size"] = config.batch_size;
  settings["precision"] = to_python(models::precision_format().write(config.precision));
  settings["augment"] = config.augmentation.has_value();
  settings["flipped_nodes"] = config.flipped_labels;
  settings["needs_classes"] =
      std::visit([]<class Kind>(const Kind&) { return requires { requires Kind::kNeedsClasses; }; },
                 config.partition);
  const auto* data = std::get_if<models::GivenData>(&config.dataset);
  if (data == nullptr) return settings;  // the engine has applied the rest to its own data
  settings["train_samples"] = data->train_samples.value();
  if (config.validation_samples > 0)
    settings["held_out"] = models::held_out(*data->train_samples, config.validation_samples);
  if (const auto* entropy =
          config.loss ? std::get_if<models::CrossEntropy>(&*config.loss) : nullptr)
    settings["loss"] = nb::make_tuple("cross_entropy", entropy->label_smoothing);
  else if (config.loss)
    settings["loss"] = nb::make_tuple("squared_error", 0.0);
  return settings;
}

// Evaluation keeps no activations for a backward pass, so it fits where a training step does.
constexpr std::int64_t kEvaluatedBatches = 4;

class PythonWorker final : public sim::LearnerWorker {
 public:
  /// Requires Python's lock.
  PythonWorker(const PythonLearner& learner, const nb::object& worker)
      : learner_(learner),
        gradient_(worker.attr("gradient")),
        evaluate_(worker.attr("evaluate")),
        statistics_(worker.attr("statistics")),
        sample_gradient_(worker.attr("sample_gradient")),
        hessian_product_(worker.attr("hessian_product")),
        batch_(static_cast<std::size_t>(learner.batch_size())) {}
  ~PythonWorker() override {
    const nb::gil_scoped_acquire lock;
    for (nb::object* method :
         {&gradient_, &evaluate_, &statistics_, &sample_gradient_, &hessian_product_})
      method->reset();
  }
  PythonWorker(const PythonWorker&) = delete;
  PythonWorker& operator=(const PythonWorker&) = delete;

  double loss_and_gradient(sim::BatchPlace place, sim::ConstRow parameters, sim::Row buffers,
                           sim::Row gradient) override {
    return train(place, learner_.batch_size(), {parameters, buffers, gradient});
  }
  sim::StepEffects effects() override { return std::move(effects_); }
  void half_gradient(sim::BatchPlace place, sim::ConstRow parameters, sim::Row buffers,
                     sim::Row gradient) override {
    train(place, learner_.batch_size() / 2, {parameters, buffers, gradient});
  }
  void statistics(std::int64_t part, sim::ConstRow parameters, sim::Row buffers) override {
    const auto samples = learner_.samples().evaluation_samples(sim::Split::kTrain, part);
    const nb::gil_scoped_acquire lock;
    ask(statistics_, {parameters, buffers, {}}, seed({0, part}), view_of(samples));
  }
  sim::Score evaluate(sim::Split split, std::int64_t part, sim::ConstRow parameters,
                      sim::ConstRow buffers) override {
    return evaluate_weighted(split, part, parameters, buffers).score;
  }
  sim::WeightedScore evaluate_weighted(sim::Split split, std::int64_t part,
                                       sim::ConstRow parameters, sim::ConstRow buffers) override {
    const auto samples = learner_.samples().evaluation_samples(split, part);
    const bool of_training = split == sim::Split::kTrain;
    const nb::gil_scoped_acquire lock;
    const auto [loss, weight, correct, among_5, scored, log_loss] = nb::cast<std::array<double, 6>>(
        ask(evaluate_, {parameters, buffers, {}},
            seed({of_training ? 0 : 1, part}, base::Purpose::kValidation), view_of(samples),
            of_training));
    return {.score = {.loss = loss,
                      .correct = correct,
                      .among_5 = among_5,
                      .samples = static_cast<std::int64_t>(scored)},
            .weight = weight,
            .log_loss = log_loss};
  }
  std::int64_t sample_gradient(std::int64_t part, sim::ConstRow parameters, sim::ConstRow buffers,
                               sim::Row gradient) override {
    return on_sample(sample_gradient_, part, {parameters, buffers, gradient});
  }
  std::int64_t hessian_product(std::int64_t part, sim::ConstRow parameters, sim::ConstRow buffers,
                               sim::Row vector) override {
    return on_sample(hessian_product_, part, {parameters, buffers, vector});
  }

 private:
  struct Rows {
    sim::ConstRow parameters, buffers, out;
  };

  template <class... Arguments>
  static nb::object ask(const nb::object& method, const Rows& rows, const Arguments&... arguments) {
    return call(method,
                nb::make_tuple(view_of(rows.parameters), view_of(rows.buffers), view_of(rows.out)),
                arguments...);
  }

  // Of what the network and the samples draw: a function of the place alone.
  std::uint64_t seed(sim::BatchPlace place, base::Purpose use = base::Purpose::kNetwork) const {
    const base::DrawPlace at{static_cast<std::uint64_t>(place.node),
                             static_cast<std::uint64_t>(place.step)};
    return base::RandomStream(learner_.config().seed, use, at).bits64() >> 1;
  }

  double train(sim::BatchPlace place, std::int64_t wanted, const Rows& rows) {
    learner_.samples().batch(place, batch_);
    const nb::gil_scoped_acquire lock;
    const nb::object step = ask(gradient_, rows, seed(place), view_of(batch_),
                                nb::make_tuple(place.node, place.step), wanted);
    const nb::object change = step[2];
    effects_ = {.idle = nb::cast<std::vector<std::int32_t>>(step[1])};
    if (!change.is_none()) effects_.change = numbers<float>(change);
    CONSIM_ASSERT(change.is_none() || std::ssize(effects_.change) == rows.parameters.size());
    return nb::cast<double>(step[0]);
  }

  std::int64_t on_sample(const nb::object& method, std::int64_t part, const Rows& rows) {
    const auto samples = learner_.samples().gradient_samples(part);
    const nb::gil_scoped_acquire lock;
    return nb::cast<std::int64_t>(
        ask(method, rows, seed({0, part}, base::Purpose::kSharpness), view_of(samples)));
  }

  const PythonLearner& learner_;
  nb::object gradient_, evaluate_, statistics_, sample_gradient_, hessian_product_;
  std::vector<std::int64_t> batch_;
  sim::StepEffects effects_;
};

}  // namespace

PythonLearner::PythonLearner(const nb::object& task, models::NetworkLearnerConfig config)
    : training_(task.attr("start")(**python_keys(config))),
      config_(std::move(config)),
      initial_parameters_(numbers<float>(training_.attr("initial_parameters"))),
      initial_buffers_(numbers<float>(training_.attr("initial_buffers"))),
      labels_(numbers<std::int32_t>(training_.attr("labels"))),
      inputs_(inputs_of(training_.attr("inputs"))),
      library_{.version = nb::cast<std::string>(task.attr("library")),
               .numerics = "PyTorch " + nb::cast<std::string>(task.attr("library")) + ", kernels " +
                           std::to_string(base::kKernelsVersion)},
      device_(nb::cast<std::string>(task.attr("device"))) {
  const bool is_custom = std::holds_alternative<models::GivenNetwork>(config_.network);
  layout_ = {.scalar = sim::Scalar::kFloat,
             .dimension = std::ssize(initial_parameters_),
             .buffers = std::ssize(initial_buffers_),
             .blocks = blocks_of(training_.attr("parameters")),
             .buffer_blocks = blocks_of(training_.attr("buffers")),
             .has_effects = is_custom};
  const models::Deck deck{.seed = config_.seed,
                          .nodes = config_.nodes,
                          .samples = nb::cast<std::int64_t>(training_.attr("train_samples")),
                          .labels = labels_,
                          .classes = nb::cast<int>(training_.attr("classes")),
                          .least = config_.batch_size};
  std::vector<base::Problem> problems = check(config_, deck);
  if (!config_.start.tensors.empty()) {
    for (base::Problem& problem : unused(config_.start, layout_)) problems.push_back(problem);
    start_with(config_.start, layout_.blocks, initial_parameters_, problems);
    start_with(config_.start, layout_.buffer_blocks, initial_buffers_, problems);
  }
  if (!problems.empty()) throw base::InputError(std::move(problems));
  models::SamplePlan::Sizes sizes{.test = nb::cast<std::int64_t>(training_.attr("test_samples"))};
  if (inputs_.text)
    sizes.part = config_.batch_size;
  else if (is_custom)
    sizes.part = kEvaluatedBatches * config_.batch_size;
  samples_ = std::make_unique<models::SamplePlan>(config_, deck, sizes);
  fingerprint_ = nb::cast<std::uint64_t>(task.attr("fingerprint"));
}

PythonLearner::~PythonLearner() {
  const nb::gil_scoped_acquire lock;
  training_.reset();
}

void PythonLearner::initial_point(sim::NodeId, sim::Row parameters, sim::Row buffers) const {
  std::ranges::copy(initial_parameters_, parameters.as<float>().begin());
  std::ranges::copy(initial_buffers_, buffers.as<float>().begin());
}

sim::StepWork PythonLearner::work() const {
  std::vector<std::int64_t> samples(static_cast<std::size_t>(config_.batch_size));
  samples_->batch({0, 0}, samples);
  const nb::gil_scoped_acquire lock;
  return {.operators = counted_work(training_.attr("count_work")(samples)),
          .samples = config_.batch_size};
}

std::unique_ptr<sim::LearnerWorker> PythonLearner::make_worker() const {
  const nb::gil_scoped_acquire lock;
  return std::make_unique<PythonWorker>(*this, training_.attr("make_worker")());
}

}  // namespace consim::python
