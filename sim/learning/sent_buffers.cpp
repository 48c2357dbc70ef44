#include "sim/learning/sent_buffers.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "sim/learning/operations/column_kernels.h"

namespace consim::sim {
namespace {

// A custom model's buffers may be constants of any type, which rounding must not change.
template <class T>
void keep_common_values(std::span<T> mean, std::span<const T* const> values) {
  for (std::size_t k = 0; k < mean.size(); ++k)
    if (std::ranges::all_of(values, [&](const T* one) { return one[k] == values.front()[k]; }))
      mean[k] = values.front()[k];
}

}  // namespace

// The task counts as a writer of the buffers, so that the next one waits for it.
SentBuffers::SharedCopy SentBuffers::copy_of(NodeId node) {
  Store& store = work_.store;
  SharedCopy copy = std::make_shared<Copy>();
  const auto write = [&store, node, copy] {
    const auto* from = static_cast<const std::byte*>(store.buffers(node).data());
    copy->bytes.assign(from, from + store.bytes_of_buffers());
  };
  TaskRef& writer = store.buffer_tasks(node).writer;
  copy->writer = writer = work_.submit(CallFunction{.work = write}, {writer});
  return copy;
}

SentBuffers::SharedCopy SentBuffers::sum_of(std::span<const Term> terms, bool is_plain_mean,
                                            const SharedCopy& own) {
  std::vector<std::pair<SharedCopy, double>> parts;
  std::vector<TaskRef> after;
  for (const Term& term : terms) {
    parts.emplace_back(term.version == kNoVersion ? own : copies_.at(term.version), term.weight);
    after.push_back(parts.back().first->writer);
  }
  if (parts.size() == 1 && parts.front().second == 1) return parts.front().first;
  SharedCopy sum = std::make_shared<Copy>();
  const auto add = [&store = work_.store, parts, sum, is_plain_mean,
                    has_constants = work_.learner.layout().has_effects] {
    sum->bytes.resize(store.bytes_of_buffers());
    with_type(store.scalar, [&]<class T>(T) {
      std::vector<const T*> values;
      std::vector<WeightedRow<T>> weighted;
      for (const auto& [copy, weight] : parts) {
        values.push_back(reinterpret_cast<const T*>(copy->bytes.data()));
        weighted.push_back({static_cast<T>(weight), values.back()});
      }
      const std::span<T> out = store.buffers_in(sum->bytes).template as<T>();
      if (is_plain_mean)
        sim::average<T>(out, values);
      else
        sim::combine<T>(out, weighted);
      if (has_constants) keep_common_values<T>(out, values);
    });
  };
  sum->writer = work_.submit(CallFunction{.work = add}, after);
  return sum;
}

void SentBuffers::share(NodeId node, VersionId version) {
  if (work_.store.buffer_size > 0) copies_[version] = copy_of(node);
}

void SentBuffers::average(std::span<const Term> terms, VersionId mean) {
  if (work_.store.buffer_size == 0) return;
  double total = 0;
  for (const Term& term : terms) total += term.weight;
  std::vector<Term> shares(terms.begin(), terms.end());
  for (Term& term : shares) term.weight /= total;
  const bool are_equal =
      std::ranges::adjacent_find(terms, std::not_equal_to(), &Term::weight) == terms.end();
  copies_[mean] = sum_of(shares, are_equal, nullptr);
}

void SentBuffers::combine(NodeId node, std::span<const Term> terms) {
  Store& store = work_.store;
  if (store.buffer_size == 0) return;
  const bool has_own = std::ranges::count(terms, kNoVersion, &Term::version) > 0;
  const SharedCopy sum = sum_of(terms, false, has_own ? copy_of(node) : nullptr);
  const auto write = [this, &store, node, sum] {
    auto* to = static_cast<std::byte*>(store.buffers(node).data());
    const std::byte* from = sum->bytes.data();
    const auto size = static_cast<std::int64_t>(size_of(store.scalar));
    std::int64_t begin = 0;
    for (const ColumnRange& kept : kept_) {
      std::copy(from + begin * size, from + kept.begin * size, to + begin * size);
      begin = kept.end;
    }
    std::copy(from + begin * size, from + store.buffer_size * size, to + begin * size);
  };
  Store::BufferTasks& tasks = store.buffer_tasks(node);
  tasks.writer = work_.submit(CallFunction{.work = write},
                              {sum->writer, tasks.writer, tasks.fold, tasks.evaluation});
}

void SentBuffers::adopt_row(VersionId version, RowId row) {
  Store& store = work_.store;
  base::require_loaded(store.buffer_size <= store.dimension, "invalid message contents");
  const auto* from = static_cast<const std::byte*>(store.row(row).data());
  (copies_[version] = std::make_shared<Copy>())
      ->bytes.assign(from, from + store.bytes_of_buffers());
}

void SentBuffers::persist(base::Saver& saver) {
  std::vector<VersionId> versions;
  for (const auto& [version, copy] : copies_) versions.push_back(version);
  saver(versions);
  for (const auto& [version, copy] : copies_) saver(copy->bytes);
}

void SentBuffers::persist(base::Loader& loader) {
  std::vector<VersionId> versions;
  loader(versions);
  copies_.clear();
  for (const VersionId version : versions) {
    Copy& copy = *(copies_[version] = std::make_shared<Copy>());
    loader(copy.bytes);
    base::require_loaded(copy.bytes.size() == work_.store.bytes_of_buffers(),
                         "the buffers of a message have the wrong size");
  }
}

}  // namespace consim::sim
