#include "python/engine/watcher.h"

#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "python/engine/arrays.h"
#include "python/engine/callback.h"

namespace consim::python {
namespace {

template <class Row>
nb::dict columns_of(const Row& row) {
  nb::dict values;
  for (const results::Column<Row>& column : results::kColumns<Row>)
    std::visit([&](auto member) { values[std::string(column.name).c_str()] = row.*member; },
               column.member);
  if constexpr (requires { row.values; })
    for (const auto& [name, value] : row.values) values[name.c_str()] = value;
  return values;
}

}  // namespace

Watcher::Watcher(nb::object progress, nb::object callbacks)
    : progress_(std::move(progress)),
      callbacks_(std::move(callbacks)),
      wants_steps_(!callbacks_.is_none() && nb::cast<bool>(callbacks_.attr("wants_steps"))),
      wants_nodes_(!callbacks_.is_none() && nb::cast<bool>(callbacks_.attr("wants_nodes"))) {}

void Watcher::expect(const run::Assembly& parts, bool is_pilot) {
  parts_ = &parts;
  steps_ = parts.plan.steps;
  has_callbacks_ = !is_pilot && !callbacks_.is_none();
  if (parts.machine.learner) metric_names_ = parts.machine.learner->metric_names();
}

nb::dict Watcher::to_dict(const results::EvaluationRow& row,
                          const results::MetricRow& metrics) const {
  nb::dict values = columns_of(row);
  results::MetricRow whole = metrics;  // the weighted means are optional
  whole.local_test_weighted.resize(metrics.test.size(), results::kNone);
  if (!metrics.test.empty())
    values.update(nb::module_::import_("consim._output.metric_names")
                      .attr("columns")(metric_names_, columns_of(whole)));
  return values;
}

void Watcher::on_start(std::span<const results::EvaluationRow> evaluations,
                       std::span<const results::MetricRow> metrics) {
  if (!has_callbacks_) return;
  const nb::gil_scoped_acquire lock;
  nb::list rows;
  for (std::size_t i = 0; i < evaluations.size(); ++i)
    rows.append(to_dict(evaluations[i], i < metrics.size() ? metrics[i] : results::MetricRow{}));
  call(callbacks_.attr("on_start"), rows);
}

void Watcher::append(const results::StepRow& row) {
  step_ = row.step;
  if (!has_callbacks_ || !wants_steps_) return;
  const nb::gil_scoped_acquire lock;
  stop_reason_ = nb::cast<std::string>(call(callbacks_.attr("on_step"), columns_of(row)));
}

void Watcher::append(const results::EvaluationRow& row) {
  if (!has_callbacks_) return;
  const nb::gil_scoped_acquire lock;
  const nb::object answer =
      call(callbacks_.attr("on_evaluation"), to_dict(row, metrics_), take_nodes(row.step));
  stop_reason_ = nb::cast<std::string>(answer[0]);
  for (const auto& [name, value] : nb::cast<nb::dict>(answer[1]))
    added_.push_back({nb::cast<std::string>(name), nb::cast<double>(value)});
}

// Returns the fields of callbacks._Snapshots, or None if there are no models.
nb::object Watcher::take_nodes(std::int64_t steps) {
  if (models_.empty()) return nb::none();
  const sim::Learner& learner = *parts_->machine.learner;
  const sim::ParameterLayout& layout = learner.layout();
  const auto owner = std::make_shared<std::vector<sim::NodeSnapshot>>(std::exchange(models_, {}));
  nb::list nodes, clients, parameters, buffers, attributes;
  for (const sim::NodeSnapshot& one : *owner) {
    nodes.append(one.node);
    clients.append(parts_->rounds->client(one.node, std::max<std::int64_t>(steps - 1, 0)));
    parameters.append(
        view_of(sim::ConstRow{layout.scalar, one.parameters.data(), layout.dimension}, owner));
    buffers.append(
        view_of(sim::ConstRow{layout.scalar, one.buffers.data(), layout.buffers}, owner));
    attributes.append(nb::bytes(one.attributes.data(), one.attributes.size()));
  }
  return nb::make_tuple(nodes, clients, parameters, buffers, attributes, steps,
                        named_shapes(layout), learner.device());
}

void Watcher::on_step_end() {
  constexpr std::chrono::milliseconds kBetweenCalls{200};
  const auto now = std::chrono::steady_clock::now();
  if (progress_.is_none() || now - called_ < kBetweenCalls) return;
  called_ = now;
  const nb::gil_scoped_acquire lock;
  progress_(step_, steps_);
}

}  // namespace consim::python
