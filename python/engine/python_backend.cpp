#include "python/engine/python_backend.h"

#include <nanobind/stl/array.h>
#include <nanobind/stl/vector.h>

#include <utility>
#include <variant>
#include <vector>

#include "python/engine/arrays.h"
#include "python/engine/callback.h"
#include "python/engine/rule_bindings.h"
#include "sim/learning/tasks/store.h"

namespace consim::python {
namespace {

using sim::RowId;

// Returns the name and the arguments of a formula of python/consim/_backend/updates.py.
nb::object formula_of(const sim::Sgd& sgd) {
  return nb::make_tuple("sgd", sgd.weight_decay, sgd.momentum, sgd.dampening, sgd.nesterov);
}
template <bool decoupled>
nb::object formula_of(const sim::AdamWith<decoupled>& adam) {
  return nb::make_tuple("adam", adam.weight_decay, adam.beta1, adam.beta2, adam.epsilon, decoupled);
}
nb::object formula_of(const auto&) { return nb::none(); }
nb::object formula_of(const sim::Optimizer& optimizer) {
  return std::visit([](const auto& one) { return formula_of(one); }, optimizer);
}

const char* name_of(sim::Function function) {
  switch (function) {
    case sim::Function::kMultiply:
      return "product";
    case sim::Function::kMaximum:
      return "maximum";
    case sim::Function::kDivSqrt:
      return "over_root";
    case sim::Function::kSign:
      return "sign";
    case sim::Function::kNormalize:
      break;
  }
  return "unit";
}

// Returns a view of a row of the pool.
nb::object pooled_view(sim::Row row) { return view_of(row, sim::owner_of_row(row.data())); }

enum class Transfer : std::uint8_t { kToDevice, kToHost };

// Copies between a tensor and a mean, which is too large for a second copy on the host. The view
// has no owner, so it goes only to PyTorch's copy_, and to no function of the package or the user.
void transfer(const nb::object& tensor, std::span<const double> mean, Transfer direction) {
  const nb::object host =
      call(nb::module_::import_("torch").attr("from_numpy"), view_of(mean, nullptr));
  if (direction == Transfer::kToHost)
    call(host.attr("copy_"), tensor);
  else
    call(tensor.attr("copy_"), host);
}

// Owns the arrays that view a store's buffers and fragments, which Python uses across calls. It
// takes over their memory when the run ends; moving a container keeps the addresses of its values.
struct StoreRemains {
  decltype(sim::Store::all_buffers) buffers;
  decltype(sim::Store::fragments) fragments;
};

class PythonBackend final : public sim::Backend {
 public:
  /// Requires the GIL.
  PythonBackend(const nb::object& backend, const PythonLearner& learner, sim::Store& store,
                sim::BackendOptions options)
      : backend_(backend),
        learner_(learner),
        store_(store),
        options_(std::move(options)),
        nodes_per_call_(nb::cast<int>(backend.attr("nodes_per_call"))),
        holds_rows_(nb::cast<bool>(backend.attr("holds_rows"))) {}
  ~PythonBackend() override {
    const nb::gil_scoped_acquire lock;
    try {
      backend_->attr("close")();
    } catch (nb::python_error& error) {
      error.discard_as_unraisable(__func__);
    }
    remains_->buffers = std::move(store_.all_buffers);
    remains_->fragments = std::move(store_.fragments);
  }
  PythonBackend(const PythonBackend&) = delete;
  PythonBackend& operator=(const PythonBackend&) = delete;

  int nodes_per_call() const override { return nodes_per_call_; }
  bool holds_rows() const override { return holds_rows_; }
  void discard(RowId id) override {
    if (holds_rows_) discarded_.push_back(id);
  }
  void download(RowId id, std::byte* out) override {
    const nb::gil_scoped_acquire lock;
    run("rows.download", id, pooled_view(sim::Row(store_.scalar, out, store_.dimension)));
  }
  void synchronize() override {
    if (targets_.empty() && discarded_.empty() && !has_deferred_work_) return;
    has_deferred_work_ = false;
    const std::vector<double*> targets = std::exchange(targets_, {});
    const nb::gil_scoped_acquire lock;
    const std::vector<double> values = numbers<double>(run("results.read"));
    CONSIM_ASSERT(values.size() == targets.size(), values.size(), targets.size());
    for (std::size_t i = 0; i < values.size(); ++i)
      if (targets[i] != nullptr) *targets[i] += values[i];
  }

  std::vector<sim::StepEffects> gradients(std::span<const Gradient> jobs) override {
    const nb::gil_scoped_acquire lock;
    nb::list list;
    for (const Gradient& job : jobs) {
      const sim::BatchPlace place{options_.owner(job.place), job.place.step};
      list.append(nb::make_tuple(job.place.node, nb::make_tuple(place.node, place.step),
                                 learner_.seed(place), array_of(learner_.batch(place)),
                                 view_of(store_.buffers(job.place.node), remains_), job.point,
                                 job.out, job.copy, job.clip_norm, job.weight_decay));
      targets_.insert(targets_.end(), {job.loss, job.square});
    }
    std::vector<sim::StepEffects> effects;
    for (nb::handle one : run("gradients.compute", list))
      effects.push_back(learner_.effects_of(one[0], one[1], one[2]));
    return effects;
  }

  bool implements(const sim::Optimizer& optimizer) const override {
    const nb::gil_scoped_acquire lock;
    return store_.optimizers || !formula_of(optimizer).is_none();
  }
  void update(std::span<const Update> jobs) override {
    const nb::gil_scoped_acquire lock;
    nb::list list;
    for (const auto& [step, point, direction, counts] : jobs) {
      const sim::Optimizer optimizer =
          step.is_decayed ? without_decay_in_gradient(*step.optimizer) : *step.optimizer;
      list.append(nb::make_tuple(formula_of(optimizer), step.size.learning_rate, step.size.count,
                                 counts, point, step.x, direction, step.out, step.state,
                                 step.next_state));
    }
    run("updates.apply", list);
  }
  void update(const Update& job, const sim::NodeOptimizers::Update& custom) override {
    const nb::gil_scoped_acquire lock;
    const nb::object buffers = view_of(custom.buffers, remains_);
    run("updates.apply_custom", bound_update(*store_.optimizers, custom, buffers), job.step.x,
        job.direction, job.step.out);
    has_deferred_work_ = true;
  }
  std::vector<std::int32_t> zero_blocks(RowId row,
                                        const std::vector<std::int32_t>& blocks) override {
    const nb::gil_scoped_acquire lock;
    return nb::cast<std::vector<std::int32_t>>(run("updates.zero_blocks", row, blocks));
  }

  void sum(std::span<const sim::WeightedSum* const> jobs) override {
    const nb::gil_scoped_acquire lock;
    nb::list list;
    for (const sim::WeightedSum* job : jobs) {
      nb::list terms;
      for (const auto& [row, weight] : job->terms)
        if (weight != 0) terms.append(nb::make_tuple(row, weight));
      const auto size = static_cast<std::size_t>(store_.dimension);
      list.append(nb::make_tuple(
          terms, job->replaced, job->out, job->columns.begin, job->columns.end, job->fragment,
          job->fragment_of ? view_of(std::span(job->fragment_of, size), remains_) : nb::none()));
    }
    run("mixing.sum", list);
  }
  void average(const sim::Average& job) override {
    const nb::gil_scoped_acquire lock;
    run("mixing.average", job.rows, job.out);
  }
  void map(const sim::MapRows& job) override {
    const nb::gil_scoped_acquire lock;
    run("mixing.map", name_of(job.function), job.least, job.a, job.b, job.out);
  }
  void clip(RowId from, RowId out, double max_norm) override {
    const nb::gil_scoped_acquire lock;
    run("mixing.clip", from, out, max_norm);
  }
  bool implements(const sim::TensorFunction& function) const override {
    return call_of(function) != nullptr;
  }
  void call(const sim::TensorFunction& function, const std::vector<RowId>& inputs,
            const std::vector<RowId>& outputs) override {
    const nb::gil_scoped_acquire lock;
    run("mixing.call", *call_of(function), inputs, outputs);
    has_deferred_work_ = true;
  }

  void distances(std::span<const Distance> jobs) override {
    const nb::gil_scoped_acquire lock;
    nb::list pairs;
    for (const Distance& job : jobs) {
      pairs.append(nb::make_tuple(job.a, job.b));
      targets_.push_back(job.square);
    }
    run("measures.distances", pairs);
  }
  void moments(const Moments& job) override {
    const nb::gil_scoped_acquire lock;
    const bool in_order = options_.folds_in_order || !job.running_mean.empty();
    for (std::size_t i = 0; i < (in_order ? job.rows.size() : 1); ++i) {
      targets_.push_back(job.squares);
      targets_.insert(targets_.end(), job.by_block.begin(), job.by_block.end());
    }
    targets_.insert(targets_.end(), {job.square_of_mean, job.square_of_update});
    const bool replaces_mean = job.square_of_update != nullptr, by_block = !job.by_block.empty();
    if (!in_order) {
      run("measures.moments", job.rows, replaces_mean, by_block);
      return;
    }
    const nb::object mean = run("measures.zeros");
    if (job.earlier > 0) transfer(mean, job.running_mean, Transfer::kToDevice);
    run("measures.running_moments", job.rows, replaces_mean, by_block, mean, job.earlier);
    if (!job.running_mean.empty()) transfer(mean, job.running_mean, Transfer::kToHost);
  }
  void gram(const std::vector<RowId>& rows, std::span<double> out) override {
    const nb::gil_scoped_acquire lock;
    for (double& value : out) targets_.push_back(&value);
    run("measures.gram", rows);
  }
  void download_mean(std::span<double> mean) override {
    const nb::gil_scoped_acquire lock;
    transfer(run("measures.mean"), mean, Transfer::kToHost);
  }
  void upload_mean(std::span<const double> mean) override {
    const nb::gil_scoped_acquire lock;
    transfer(run("measures.mean"), mean, Transfer::kToDevice);
  }

 private:
  template <class... Arguments>
  nb::object run(const char* operation, const Arguments&... arguments) {
    return python::call(backend_->attr("run"), std::exchange(discarded_, {}), operation,
                        arguments...);
  }

  HeldObject backend_;
  const PythonLearner& learner_;
  sim::Store& store_;  ///< destroyed right after this object
  std::shared_ptr<StoreRemains> remains_ = std::make_shared<StoreRemains>();
  sim::BackendOptions options_;
  int nodes_per_call_;
  bool holds_rows_;
  /// Whether custom code may have left buffers or checks to the next synchronization.
  bool has_deferred_work_ = false;
  std::vector<RowId> discarded_;  ///< since the last call
  std::vector<double*> targets_;  ///< of the results since the last synchronization
};

// Returns the fields of rows.Host.
nb::tuple host_of(sim::Store& store) {
  const auto row = [&store](RowId id) { return pooled_view(store.row(id)); };
  const auto invalidate = [&store](const std::vector<RowId>& ids) {
    for (const RowId id : ids) store.pool.written_elsewhere(id);
  };
  const auto undecayed = [&store] {
    nb::list ranges;
    for (const auto& [columns, decays] : store.decay)
      if (!decays) ranges.append(nb::make_tuple(columns.begin, columns.end));
    return ranges;
  };
  return nb::make_tuple(nb::cpp_function(row), nb::cpp_function(invalidate),
                        nb::cpp_function(undecayed));
}

}  // namespace

std::shared_ptr<sim::Backend> make_python_backend(const PythonLearner& learner,
                                                  const nb::object& training, sim::Store& store,
                                                  const sim::BackendOptions& options) {
  const nb::gil_scoped_acquire lock;
  const nb::object backend = call(training.attr("make_backend"), host_of(store),
                                  options.is_synchronous ? store.nodes : 1, options.workers);
  if (backend.is_none()) return nullptr;
  return std::make_shared<PythonBackend>(backend, learner, store, options);
}

}  // namespace consim::python
