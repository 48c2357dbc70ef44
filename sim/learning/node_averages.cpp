// The members of NodeVariables that compute exact averages, and that mix the models' buffers.
#include <algorithm>
#include <functional>
#include <utility>

#include "sim/learning/node_variables.h"
#include "sim/learning/tasks/radial_mean.h"

namespace consim::sim {

TaskRef NodeVariables::submit_radial_mean(const RadialMean& radial, std::vector<RowId> rows,
                                          std::span<const Term> terms, RowId out) {
  std::vector<double> weights;
  for (const Term& term : terms) weights.push_back(term.weight);
  CallFunction task;
  task.work = [&store = work_.store, radial, rows, weights, out] {
    std::vector<ConstRow> inputs;
    for (const RowId row : rows) inputs.push_back(store.row(row));
    radial_mean(radial, store.blocks, inputs, weights, store.row(out));
  };
  task.reads = std::move(rows);
  return work_.submit(std::move(task), after_);
}

// Returns the weighted mean of one variable of the versions, or kNoRow if it is 0 in all of them.
RowId NodeVariables::mean_of(Lock& lock, std::span<const Term> terms, Variable variable) {
  Store& store = work_.store;
  std::vector<RowId> rows;
  for (const Term& term : terms) rows.push_back(versions_.take(term.version, variable));
  if (std::ranges::count(rows, kNoRow) == std::ssize(rows)) return kNoRow;
  for (RowId& row : rows)
    if (row == kNoRow) row = zeros(lock);
  after_.clear();
  for (const RowId row : rows) after_.push_back(store.writer(row));
  const RowId mean = take(lock);
  if (const RadialMean* radial = config_.variables.radial_mean(variable)) {
    store.writer(mean) = submit_radial_mean(*radial, std::move(rows), terms, mean);
    return mean;
  }
  if (std::ranges::adjacent_find(terms, std::not_equal_to(), &Term::weight) == terms.end()) {
    store.writer(mean) = work_.submit(Average{std::move(rows), mean}, after_);
    return mean;
  }
  double total = 0;
  for (const Term& term : terms) total += term.weight;
  WeightedSum sum{.columns = {0, store.dimension}, .out = mean};
  for (std::size_t i = 0; i < rows.size(); ++i)
    sum.terms.push_back({rows[i], terms[i].weight / total});
  store.writer(mean) = work_.submit(std::move(sum), after_);
  return mean;
}

// Ends one receiver's use of a variable of a version.
void NodeVariables::release(VersionId version, Variable variable) {
  work_.release(versions_.take(version, variable));
  if (!versions_.has(version)) sent_buffers_.forget(version);
}

void NodeVariables::combine_buffers(const Operation& operation) {
  sent_buffers_.combine(operation.node, operation.terms);
  for (const Term& term : operation.terms)
    if (term.version != kNoVersion && !term.kept) release(term.version, term.variable);
}

void NodeVariables::average(Lock& lock, const Operation& operation) {
  Versions::Shared means{versions_.shared_variables(operation.version)};
  means.variables.for_each([&](Variable variable) {
    if (config_.variables.buffers().has(variable)) {
      sent_buffers_.average(operation.terms, operation.version);
      for (const Term& term : operation.terms) release(term.version, variable);
      return;
    }
    const RowId mean = mean_of(lock, operation.terms, variable);
    if (mean == kNoRow) return;
    work_.store.pool.use(mean, static_cast<std::int32_t>(operation.number) - 1);
    common_.mark(mean);
    means.rows[means.variables.place(variable)] = mean;
  });
  versions_.fulfill(operation.version, means);
}

}  // namespace consim::sim
