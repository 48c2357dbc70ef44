#include "python/engine/python_optimizer.h"

#include <fmt/format.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "base/errors.h"
#include "base/random.h"
#include "python/engine/arrays.h"
#include "python/engine/counted_work.h"
#include "python/engine/python_models.h"
#include "scenarios/loading/load.h"

namespace consim::python {
namespace {

class PythonNodeOptimizers final : public sim::NodeOptimizers {
 public:
  PythonNodeOptimizers(nb::object nodes, std::uint64_t seed)
      : nodes_(std::move(nodes)), seed_(seed) {}

  void update(const Update& update, sim::Row x, sim::Row gradient) override {
    const nb::gil_scoped_acquire lock;
    const OutputArray out(x), direction(gradient), buffers(update.buffers);
    call(bound(update, buffers.array()), out.array(), direction.array());
    out.commit();
    buffers.commit();
  }
  nb::object bound(const Update& update, const nb::object& buffers) const {
    // A fresh optimizer restarts the count in each round, but must not repeat its noise.
    const std::int64_t number = std::max(update.count, update.step + 1);
    const base::DrawPlace at{static_cast<std::uint64_t>(update.node),
                             static_cast<std::uint64_t>(number)};
    const std::uint64_t seed = base::RandomStream(seed_, base::Purpose::kOptimizer, at).bits64();
    return call(nb::module_::import_("functools").attr("partial"), nodes_->attr("update"),
                nb::make_tuple(update.host, update.node, update.step, update.count, seed >> 1,
                               update.learning_rate, update.idle),
                buffers);
  }
  std::string save(sim::NodeId node) override {
    const nb::gil_scoped_acquire lock;
    return string_of(call(nodes_->attr("save_optimizer"), node));
  }
  void load(sim::NodeId node, const std::string& state) override {
    const nb::gil_scoped_acquire lock;
    call(nodes_->attr("load_optimizer"), node, bytes_of(state));
  }

 private:
  HeldObject nodes_;
  std::uint64_t seed_;
};

void reject_phase_keys(const scenarios::Scenario& scenario, bool has_own_schedule) {
  for (std::size_t i = 0; i < scenario.phase.size(); ++i) {
    const auto& own = scenario.phase[i].optimizer;
    if (own && (own->momentum || own->nesterov || own->weight_decay ||
                (own->learning_rate && has_own_schedule)))
      throw base::InputError({.key = fmt::format("phase.{}.optimizer", i),
                              .what = "changes a hyperparameter that optimizer= sets",
                              .allowed = "expected learning_rate_factor, or use scheduler="});
  }
}

}  // namespace

std::vector<sim::OperatorWork> PythonOptimizer::work(bool foreach) const {
  const nb::gil_scoped_acquire lock;
  std::vector<sim::OperatorWork> loop = counted_work(optimizer_->attr("calls"));
  for (sim::OperatorWork& one : loop) one.layer = sim::kOptimizerLayer;
  const auto kernels = nb::cast<std::string>(optimizer_->attr("kernels"));
  if (kernels == "fused") return {as_fused(loop, layout_, state_bytes())};
  return kernels == "foreach" && foreach ? as_foreach(loop, layout_) : loop;
}

std::int64_t PythonOptimizer::state_bytes() const {
  const nb::gil_scoped_acquire lock;
  return nb::cast<std::int64_t>(optimizer_->attr("state_bytes"));
}

std::vector<double> PythonOptimizer::learning_rates(std::int64_t steps) const {
  const nb::gil_scoped_acquire lock;
  return nb::cast<std::vector<double>>(call(optimizer_->attr("learning_rates"), steps));
}

std::unique_ptr<sim::NodeOptimizers> PythonOptimizer::start() const {
  const nb::gil_scoped_acquire lock;
  return std::make_unique<PythonNodeOptimizers>(*nodes_, seed_);
}

nb::object bound_update(const sim::NodeOptimizers& optimizers,
                        const sim::NodeOptimizers::Update& update, const nb::object& buffers) {
  return dynamic_cast<const PythonNodeOptimizers&>(optimizers).bound(update, buffers);
}

// A sweep plans its scenarios with this function, and each run applies it again, without notes.
std::vector<std::string> put_optimizer(const nb::object& recipe, scenarios::Scenario& scenario,
                                       bool has_rate_key) {
  scenarios::OptimizerConfig& keys = scenario.optimizer;
  const bool takes_rate = nb::cast<bool>(recipe.attr("takes_rate"));
  const bool has_own_schedule = !takes_rate || !recipe.attr("scheduler").is_none();
  reject_phase_keys(scenario, has_own_schedule);
  const nb::object described = recipe.attr("describe")(keys.learning_rate.peak);
  std::vector<std::string> notes;
  if (keys.rule != sim::Optimizer{} && !std::holds_alternative<sim::GivenOptimizer>(keys.rule))
    notes.push_back(
        base::no_effect({"optimizer.kind", "its hyperparameters"}, "optimizer= replaces them"));
  keys.rule = sim::GivenOptimizer{nb::cast<std::string>(described[0])};
  const sim::LearningRate rate{.peak = takes_rate ? keys.learning_rate.peak
                                                  : nb::cast<double>(described[1])};
  if (has_own_schedule && keys.learning_rate != rate &&
      (has_rate_key || keys.learning_rate != sim::LearningRate{}))
    notes.push_back(
        takes_rate
            ? base::no_effect({"the schedule of optimizer.learning_rate"}, "scheduler= replaces it")
            : base::no_effect({"optimizer.learning_rate"},
                              "optimizer= sets its own; to use the key, give "
                              "that function a parameter named lr, without a default"));
  if (has_own_schedule) keys.learning_rate = rate;
  if (scenario.run.scratch)
    notes.emplace_back("run.scratch doesn't apply to the state of optimizer=, which stays in RAM");
  // Keys such as consensus control were validated with the optimizer that is now replaced.
  scenarios::parse_scenario(to_toml(scenario), {.file = "scenario"});
  return notes;
}

}  // namespace consim::python
