#include "sim/learning/client_models.h"

#include <algorithm>
#include <cstring>
#include <ranges>
#include <set>
#include <span>
#include <utility>

namespace consim::sim {
namespace {

std::vector<std::byte> gather(ConstRow row, std::span<const ColumnRange> ranges) {
  const auto* data = static_cast<const std::byte*>(row.data());
  const auto size = static_cast<std::int64_t>(size_of(row.scalar()));
  std::vector<std::byte> values;
  values.reserve(static_cast<std::size_t>(width_of(ranges) * size));
  for (const auto& [begin, end] : ranges)
    values.insert(values.end(), data + begin * size, data + end * size);
  return values;
}

void scatter(std::span<const std::byte> values, std::span<const ColumnRange> ranges, Row row) {
  const std::size_t size = size_of(row.scalar());
  for (const ColumnRange& range : ranges) {
    std::memcpy(static_cast<std::byte*>(row.data()) + static_cast<std::size_t>(range.begin) * size,
                values.data(), range.size() * size);
    values = values.subspan(range.size() * size);
  }
}

}  // namespace

// The mask lives among the store's fragments, of which a backend keeps views. None has a count of
// 0.
ClientModels::ClientModels(TensorWork& work, Config config)
    : work_(work), config_(std::move(config)) {
  for (NodeId node = 0; config_.client && columns().any() && node < work.store.nodes; ++node)
    hosted_.push_back(config_.client(node, 0));
  if (columns().parameters.empty()) return;
  std::vector<std::uint16_t>& mask = work.store.fragments[0];
  mask.resize(static_cast<std::size_t>(work.store.dimension));
  for (const auto& [begin, end] : columns().parameters)
    std::fill(mask.begin() + begin, mask.begin() + end, 1);
  mask_ = mask.data();
}

void ClientModels::start_from(ConstRow parameters, ConstRow buffers) {
  if (!moves()) return;
  initial_->parameters = gather(parameters, columns().parameters);
  initial_->buffers = gather(buffers, columns().buffers);
}

ClientModels::SharedCopy ClientModels::after(NodeId client, std::int64_t step) const {
  const auto found = copies_.find(client);
  if (found == copies_.end()) return initial_;
  for (const SharedCopy& copy : found->second | std::views::reverse)
    if (copy->step <= step) return copy;
  return initial_;
}

void ClientModels::hand_over(NodeId node, std::int64_t step, RowId& x, RowId out) {
  Store& store = work_.store;
  const NodeId client = hosted_[static_cast<std::size_t>(node)] = config_.client(node, step);
  const SharedCopy copy = after(client, step - 1);
  CallFunction task{.work = [this, &store, node, copy, from = x, out] {
    scatter(copy->buffers, columns().buffers, store.buffers(node));
    if (moves_attributes()) store.models->set_attributes(node, copy->attributes);
    if (out == kNoRow) return;
    std::memcpy(store.pool.data(out), store.pool.data(from), store.pool.row_bytes());
    scatter(copy->parameters, columns().parameters, store.row(out));
  }};
  const TaskRef written = store.writer(x);
  if (out != kNoRow) task.reads = {std::exchange(x, out)};
  Store::BufferTasks& tasks = store.buffer_tasks(node);
  tasks.writer = work_.submit(std::move(task),
                              {written, copy->writer, tasks.writer, tasks.fold, tasks.evaluation});
  if (out != kNoRow) store.writer(out) = tasks.writer;
}

// The task counts as a writer of the buffers, so that the node's next step waits for it.
void ClientModels::end_step(NodeId node, std::int64_t step, RowId x) {
  if (!moves()) return;
  const NodeId client = config_.client(node, step);
  const bool leaves = config_.plan.last(step) || client != config_.client(node, step + 1);
  if (!leaves && !config_.plan.evaluated(step)) return;
  Store& store = work_.store;
  const SharedCopy copy = std::make_shared<Copy>();
  if (leaves || config_.plan.evaluates_clients(step))
    copies_[client].push_back(copy);
  else
    unfinished_[{step, client}] = copy;
  copy->step = step;
  const auto write = [this, &store, node, copy, x] {
    if (mask_ != nullptr) copy->parameters = gather(store.row(x), columns().parameters);
    copy->buffers = gather(store.buffers(node), columns().buffers);
    if (moves_attributes()) copy->attributes = store.attributes(node);
  };
  store.pool.use(x);
  TaskRef& writer = store.buffer_tasks(node).writer;
  copy->writer = writer = work_.submit(CallFunction{write, {x}}, {store.writer(x), writer});
}

void ClientModels::forget_before(std::int64_t step) {
  unfinished_.erase(unfinished_.begin(), unfinished_.lower_bound({step, 0}));
  for (NodeId node = 0; node < std::ssize(hosted_); ++node) {
    const auto found = copies_.find(config_.client(node, step));
    if (found == copies_.end()) continue;
    std::vector<SharedCopy>& copies = found->second;
    while (copies.size() > 1 && copies[1]->step <= step) copies.erase(copies.begin());
  }
}

std::vector<WeightedScore> ClientModels::scores(TensorWork::Lock& lock,
                                                const std::vector<double>& parameters,
                                                const std::vector<double>& buffers,
                                                const ModelChoice& averaged) {
  std::vector<WeightedScore> all(static_cast<std::size_t>(config_.plan.evaluated_clients));
  const auto score = [&](NodeId client, const Copy& copy, Workspace& workspace) {
    if (workspace.is_stopped()) return;
    Store& store = work_.store;
    TemporaryRow memory = store.pool.temporary();
    std::vector<std::byte> bytes(store.bytes_of_buffers());
    const Row x = store.row(memory), state = store.buffers_in(bytes);
    round_into(parameters, x);
    round_into(buffers, state);
    scatter(copy.parameters, columns().parameters, x);
    scatter(copy.buffers, columns().buffers, state);
    ModelChoice choice = averaged;
    choice.client = client;
    if (moves_attributes()) choice.attributes = copy.attributes;
    workspace.worker->choose_model(choice);
    const auto [first, count] = work_.learner.client_parts(client);
    if (count > 0) workspace.before_last_call();
    for (std::int64_t part = first; part < first + count && !workspace.is_stopped(); ++part)
      all[static_cast<std::size_t>(client)] +=
          workspace.worker->evaluate_weighted(Split::kLocalTest, part, x, state);
  };
  std::vector<TaskRef> tasks;
  for (NodeId client = 0; client < config_.plan.evaluated_clients; ++client) {
    const SharedCopy copy = after(client, averaged.steps - 1);
    const auto work = [&score, client, copy](Workspace& own) { score(client, *copy, own); };
    tasks.push_back(work_.submit(CallWorker{work}, {copy->writer}));
  }
  for (const TaskRef& task : tasks) work_.wait_for(lock, {&task, 1});
  return all;
}

ClientModels::SharedCopy ClientModels::latest(NodeId client, std::int64_t step) const {
  const auto found = unfinished_.find({step, client});
  return found != unfinished_.end() ? found->second : after(client, step);
}

std::vector<NodeId> ClientModels::trained(std::int64_t step) const {
  std::set<NodeId> clients;
  for (const auto& [client, copies] : copies_)
    if (copies.front()->step <= step) clients.insert(client);
  for (const auto& [place, copy] : unfinished_)
    if (place.first == step) clients.insert(place.second);
  return {clients.begin(), clients.end()};
}

std::vector<double> ClientModels::values(NodeId client, std::int64_t step) const {
  const SharedCopy copy = latest(client, step);
  std::vector<double> all;
  with_type(work_.store.scalar, [&]<class T>(T) {
    for (const auto* bytes : {&copy->parameters, &copy->buffers}) {
      const std::span own(reinterpret_cast<const T*>(bytes->data()), bytes->size() / sizeof(T));
      all.insert(all.end(), own.begin(), own.end());
    }
  });
  return all;
}

std::vector<base::NamedArray> ClientModels::late_tensors(const std::vector<NodeId>& clients,
                                                         std::int64_t step) const {
  if (!moves_attributes()) return {};
  std::vector<std::string> attributes;
  for (const NodeId client : clients) attributes.push_back(latest(client, step)->attributes);
  return work_.store.models->client_tensors(attributes);
}

// Equal attributes may be saved as different bytes.
void ClientModels::add_to(base::Hash64& hash) const {
  for (const auto& [client, copies] : copies_)
    for (const auto* values : {&copies.back()->parameters, &copies.back()->buffers})
      if (!values->empty()) hash.add_bytes(values->data(), values->size());
}

void ClientModels::persist(base::Saver& saver) {
  if (!moves()) return;
  std::vector<NodeId> owners;
  for (const auto& [client, copies] : copies_) owners.insert(owners.end(), copies.size(), client);
  saver.in_place(hosted_);
  saver(owners);
  for (const auto& [client, copies] : copies_)
    for (const SharedCopy& copy : copies)
      saver(copy->step, copy->parameters, copy->buffers, copy->attributes);
  std::uint64_t count = unfinished_.size();
  saver(count);
  for (const auto& [place, copy] : unfinished_) {
    NodeId client = place.second;
    saver(client, copy->step, copy->parameters, copy->buffers, copy->attributes);
  }
}

// What has become private since then starts from its initial value.
std::vector<std::byte> ClientModels::in_present_columns(std::span<const std::byte> former) const {
  Store& store = work_.store;
  base::require_loaded(
      former.size() ==
          static_cast<std::size_t>(width_of(columns().former_buffers)) * size_of(store.scalar),
      "a client's private state has the wrong size");
  std::vector<std::byte> bytes(store.bytes_of_buffers());
  const Row row = store.buffers_in(bytes);
  scatter(initial_->buffers, columns().buffers, row);
  scatter(former, columns().former_buffers, row);
  return gather(row, columns().buffers);
}

void ClientModels::persist(base::Loader& loader) {
  if (!moves()) return;
  std::vector<NodeId> owners;
  loader.in_place(hosted_);
  loader(owners);
  copies_.clear();
  unfinished_.clear();
  const auto load = [&] {
    SharedCopy copy = std::make_shared<Copy>();
    loader(copy->step, copy->parameters, copy->buffers, copy->attributes);
    if (loader.version() < 15) copy->buffers = in_present_columns(copy->buffers);
    base::require_loaded(copy->parameters.size() == initial_->parameters.size() &&
                             copy->buffers.size() == initial_->buffers.size(),
                         "a client's private state has the wrong size");
    return copy;
  };
  for (const NodeId client : owners) copies_[client].push_back(load());
  std::uint64_t count = 0;
  loader.since(15, count);
  for (NodeId client = 0; count > 0; --count) {
    loader(client);
    const SharedCopy copy = load();
    unfinished_[{copy->step, client}] = copy;
  }
}

}  // namespace consim::sim
