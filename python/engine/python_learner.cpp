#include "python/engine/python_learner.h"

#include <nanobind/ndarray.h>
#include <nanobind/stl/array.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "base/numerics_version.h"
#include "base/random.h"
#include "models/partition.h"
#include "python/engine/callback.h"
#include "python/engine/counted_work.h"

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

std::uintptr_t address(sim::ConstRow row) { return reinterpret_cast<std::uintptr_t>(row.data()); }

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
  void half_gradient(sim::BatchPlace place, sim::ConstRow parameters, sim::Row buffers,
                     sim::Row gradient) override {
    train(place, learner_.batch_size() / 2, {parameters, buffers, gradient});
  }
  void statistics(std::int64_t part, sim::ConstRow parameters, sim::Row buffers) override {
    const auto samples = learner_.samples().evaluation_samples(sim::Split::kTrain, part);
    const nb::gil_scoped_acquire lock;
    call(statistics_, seed({0, part}), address(samples), samples.size(), address(parameters),
         address(buffers));
  }
  sim::Score evaluate(sim::Split split, std::int64_t part, sim::ConstRow parameters,
                      sim::ConstRow buffers) override {
    const auto samples = learner_.samples().evaluation_samples(split, part);
    const nb::gil_scoped_acquire lock;
    const auto [loss, correct, among_5, scored] = nb::cast<std::array<double, 4>>(call(
        evaluate_, seed({split == sim::Split::kTrain ? 0 : 1, part}, base::Purpose::kValidation),
        split == sim::Split::kTrain, address(samples), samples.size(), address(parameters),
        address(buffers)));
    return {.loss = loss,
            .correct = correct,
            .among_5 = among_5,
            .samples = static_cast<std::int64_t>(scored)};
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

  static std::uintptr_t address(sim::ConstRow row) { return python::address(row); }
  static std::uintptr_t address(const std::vector<std::int64_t>& samples) {
    return reinterpret_cast<std::uintptr_t>(samples.data());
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
    return nb::cast<double>(call(gradient_, seed(place), nb::make_tuple(place.node, place.step),
                                 address(batch_), batch_.size(), wanted, address(rows.parameters),
                                 address(rows.buffers), address(rows.out)));
  }

  std::int64_t on_sample(const nb::object& method, std::int64_t part, const Rows& rows) {
    const auto samples = learner_.samples().gradient_samples(part);
    const nb::gil_scoped_acquire lock;
    return nb::cast<std::int64_t>(call(method, seed({0, part}, base::Purpose::kSharpness),
                                       address(samples), samples.size(), address(rows.parameters),
                                       address(rows.buffers), address(rows.out)));
  }

  const PythonLearner& learner_;
  nb::object gradient_, evaluate_, statistics_, sample_gradient_, hessian_product_;
  std::vector<std::int64_t> batch_;
};

}  // namespace

PythonLearner::PythonLearner(nb::object task, models::NetworkLearnerConfig config)
    : task_(std::move(task)),
      config_(std::move(config)),
      initial_parameters_(numbers<float>(task_.attr("initial_parameters"))),
      initial_buffers_(numbers<float>(task_.attr("initial_buffers"))),
      labels_(numbers<std::int32_t>(task_.attr("labels"))),
      inputs_(inputs_of(task_.attr("inputs"))),
      library_{.version = nb::cast<std::string>(task_.attr("library")),
               .numerics = "PyTorch " + nb::cast<std::string>(task_.attr("library")) +
                           ", kernels " + std::to_string(base::kKernelsVersion)},
      device_(nb::cast<std::string>(task_.attr("device"))) {
  if (!config_.flipped_labels.empty())
    throw base::InputError({.key = "cluster.attackers.kind",
                            .what = "\"flipped_labels\" with a network of the Python package",
                            .allowed = "expected another kind"});
  layout_ = {.scalar = sim::Scalar::kFloat,
             .dimension = std::ssize(initial_parameters_),
             .buffers = std::ssize(initial_buffers_),
             .blocks = blocks_of(task_.attr("parameters")),
             .buffer_blocks = blocks_of(task_.attr("buffers"))};
  const models::Deck deck{.seed = config_.seed,
                          .nodes = config_.nodes,
                          .samples = nb::cast<std::int64_t>(task_.attr("train_samples")),
                          .labels = labels_,
                          .classes = nb::cast<int>(task_.attr("classes")),
                          .least = config_.batch_size};
  std::vector<base::Problem> problems = check(config_, deck);
  if (config_.precision != models::Precision::kFloat32)
    problems.push_back(
        {.key = "precision",
         .what = "is for the program consim; in Python, networks choose it themselves",
         .allowed = "use torch.autocast in forward()"});
  if (!config_.start.tensors.empty()) {
    for (base::Problem& problem : unused(config_.start, layout_)) problems.push_back(problem);
    start_with(config_.start, layout_.blocks, initial_parameters_, problems);
    start_with(config_.start, layout_.buffer_blocks, initial_buffers_, problems);
  }
  if (!problems.empty()) throw base::InputError(std::move(problems));
  models::SamplePlan::Sizes sizes{.test = nb::cast<std::int64_t>(task_.attr("test_samples"))};
  if (inputs_.text) sizes.part = config_.batch_size;
  samples_ = std::make_unique<models::SamplePlan>(config_, deck, sizes);
  fingerprint_ = nb::cast<std::uint64_t>(task_.attr("fingerprint"));
}

PythonLearner::~PythonLearner() {
  const nb::gil_scoped_acquire lock;
  task_.reset();
}

void PythonLearner::initial_point(sim::NodeId, sim::Row parameters, sim::Row buffers) const {
  std::ranges::copy(initial_parameters_, parameters.as<float>().begin());
  std::ranges::copy(initial_buffers_, buffers.as<float>().begin());
}

sim::StepWork PythonLearner::work() const {
  std::vector<std::int64_t> samples(static_cast<std::size_t>(config_.batch_size));
  samples_->batch({0, 0}, samples);
  const nb::gil_scoped_acquire lock;
  return {.operators = counted_work(task_.attr("count_work")(samples)),
          .samples = config_.batch_size};
}

std::unique_ptr<sim::LearnerWorker> PythonLearner::make_worker() const {
  const nb::gil_scoped_acquire lock;
  return std::make_unique<PythonWorker>(*this, task_.attr("make_worker")());
}

}  // namespace consim::python
