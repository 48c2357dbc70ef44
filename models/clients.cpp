#include "models/clients.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "models/draws.h"
#include "sim/learning/tasks/backend.h"

namespace consim::models {

using sim::BatchPlace;
using sim::ConstRow;
using sim::Row;

namespace {

sim::Rounds::Config with_spans(const std::vector<ClientSampler::Rounds>& rounds) {
  sim::Rounds::Config config;
  config.spans.clear();
  for (const auto& [start, steps] : rounds) config.spans.push_back({start, steps});
  return config;
}

}  // namespace

ClientSampler::ClientSampler(const Config& config, const std::vector<Rounds>& rounds)
    : config_(config), rounds_(with_spans(rounds)) {}

sim::NodeId ClientSampler::client(BatchPlace place) const {
  const sim::Rounds::Round round = rounds_.at(place.step);
  if (const auto& given = config_.given; !given.empty())
    return given[static_cast<std::size_t>(round.number) % given.size()].at(
        static_cast<std::size_t>(place.node));
  const KeyedPermutation drawn(static_cast<std::uint64_t>(config_.clients),
                               base::RandomStream(config_.seed, base::Purpose::kClients,
                                                  {0, static_cast<std::uint64_t>(round.begin)}));
  return static_cast<sim::NodeId>(drawn(static_cast<std::uint64_t>(place.node)));
}

namespace {

class ClientWorker final : public sim::LearnerWorker {
 public:
  ClientWorker(std::unique_ptr<sim::LearnerWorker> worker, const ClientSampler& sampler)
      : worker_(std::move(worker)), sampler_(sampler) {}

  void end_early_if(sim::IsStopped is_stopped) override {
    worker_->end_early_if(std::move(is_stopped));
  }
  void choose_model(const sim::ModelChoice& choice) override {
    sim::ModelChoice own = choice;
    if (own.node >= 0 && own.steps > 0) own.client = sampler_.client({own.node, own.steps - 1});
    worker_->choose_model(own);
  }
  double loss_and_gradient(BatchPlace place, ConstRow parameters, Row buffers,
                           Row gradient) override {
    return worker_->loss_and_gradient(of_client(place), parameters, buffers, gradient);
  }
  void after_next_read(const std::function<void()>& function) override {
    worker_->after_next_read(function);
  }
  sim::StepEffects effects() override { return worker_->effects(); }
  void half_gradient(BatchPlace place, ConstRow parameters, Row buffers, Row gradient) override {
    worker_->half_gradient(of_client(place), parameters, buffers, gradient);
  }
  void statistics(std::int64_t part, ConstRow parameters, Row buffers) override {
    worker_->statistics(part, parameters, buffers);
  }
  sim::Score evaluate(sim::Split split, std::int64_t part, ConstRow parameters,
                      ConstRow buffers) override {
    return worker_->evaluate(split, part, parameters, buffers);
  }
  sim::WeightedScore evaluate_weighted(sim::Split split, std::int64_t part, ConstRow parameters,
                                       ConstRow buffers) override {
    return worker_->evaluate_weighted(split, part, parameters, buffers);
  }
  sim::WeightedScore evaluate_shard(BatchPlace place, ConstRow parameters,
                                    ConstRow buffers) override {
    return worker_->evaluate_shard(of_client(place), parameters, buffers);
  }
  std::int64_t sample_gradient(std::int64_t part, ConstRow parameters, ConstRow buffers,
                               Row gradient) override {
    return worker_->sample_gradient(part, parameters, buffers, gradient);
  }
  std::int64_t hessian_product(std::int64_t part, ConstRow parameters, ConstRow buffers,
                               Row vector) override {
    return worker_->hessian_product(part, parameters, buffers, vector);
  }

 private:
  BatchPlace of_client(BatchPlace place) const { return {sampler_.client(place), place.step}; }

  std::unique_ptr<sim::LearnerWorker> worker_;
  const ClientSampler& sampler_;
};

// Unless `workers` lists the node of each client, a node runs a different client in each round, and
// reports no fixed samples.
class ClientLearner final : public sim::Learner {
 public:
  ClientLearner(std::unique_ptr<sim::Learner> learner, int nodes, const ClientSampler& sampler,
                std::vector<sim::NodeId> workers = {})
      : learner_(std::move(learner)),
        nodes_(nodes),
        sampler_(sampler),
        workers_(std::move(workers)) {}

  const sim::ParameterLayout& layout() const override { return learner_->layout(); }
  int nodes() const override { return nodes_; }
  std::int64_t steps_per_epoch() const override { return learner_->steps_per_epoch(); }
  std::int64_t batch_size() const override { return learner_->batch_size(); }
  double half_batch_share() const override { return learner_->half_batch_share(); }
  void initial_point(sim::NodeId node, Row parameters, Row buffers) const override {
    learner_->initial_point(workers_.empty() ? node : sampler_.client({node, 0}), parameters,
                            buffers);
  }
  std::int64_t evaluation_parts(sim::Split split) const override {
    return learner_->evaluation_parts(split);
  }
  sim::PartRange local_parts(BatchPlace place) const override {
    return learner_->local_parts({sampler_.client(place), place.step});
  }
  sim::PartRange client_parts(sim::NodeId client) const override {
    return learner_->client_parts(client);
  }
  sim::SamplesOfNodes samples_of_nodes() const override {
    sim::SamplesOfNodes samples = learner_->samples_of_nodes();
    if (workers_.empty()) samples.node.clear();
    for (std::int32_t& owner : samples.node)
      if (owner >= 0) owner = workers_[static_cast<std::size_t>(owner)];
    return samples;
  }
  std::vector<std::string> metric_names() const override { return learner_->metric_names(); }
  std::vector<std::string> notes() const override { return learner_->notes(); }
  const sim::CustomOptimizer* custom_optimizer() const override {
    return learner_->custom_optimizer();
  }
  std::shared_ptr<sim::NodeModels> start_models(int nodes) const override {
    return learner_->start_models(nodes);
  }
  std::int64_t model_bytes(int nodes) const override { return learner_->model_bytes(nodes); }
  std::int64_t gradient_parts() const override { return learner_->gradient_parts(); }
  std::int64_t statistics_parts() const override { return learner_->statistics_parts(); }
  bool predicts_text() const override { return learner_->predicts_text(); }
  sim::ModelInputs inputs() const override { return learner_->inputs(); }
  int threads_per_gradient() const override { return learner_->threads_per_gradient(); }
  int most_workers() const override { return learner_->most_workers(); }
  bool reads_in_order() const override { return learner_->reads_in_order(); }
  std::int64_t worker_rows(int workers) const override { return learner_->worker_rows(workers); }
  sim::StepWork work() const override { return learner_->work(); }
  std::uint64_t fingerprint() const override { return learner_->fingerprint(); }
  void keep_counters() override { learner_->keep_counters(); }
  sim::Library library() const override { return learner_->library(); }
  std::string device() const override { return learner_->device(); }
  std::unique_ptr<sim::LearnerWorker> make_worker() const override {
    return std::make_unique<ClientWorker>(learner_->make_worker(), sampler_);
  }
  std::shared_ptr<sim::Backend> make_backend(sim::Store& store,
                                             const sim::BackendOptions& options) const override {
    sim::BackendOptions of_clients = options;
    of_clients.owner = [this](BatchPlace place) { return sampler_.client(place); };
    return learner_->make_backend(store, of_clients);
  }

 private:
  std::unique_ptr<sim::Learner> learner_;
  int nodes_;
  ClientSampler sampler_;
  std::vector<sim::NodeId> workers_;
};

}  // namespace

std::unique_ptr<sim::Learner> on_nodes(std::unique_ptr<sim::Learner> of_clients, int nodes,
                                       const ClientSampler& sampler) {
  CONSIM_ASSERT(nodes >= 1 && nodes <= of_clients->nodes(), nodes, of_clients->nodes());
  return std::make_unique<ClientLearner>(std::move(of_clients), nodes, sampler);
}

std::unique_ptr<sim::Learner> with_servers(std::unique_ptr<sim::Learner> of_workers,
                                           std::span<const sim::NodeId> servers) {
  const int nodes = of_workers->nodes() + static_cast<int>(servers.size());
  std::vector<sim::NodeId> workers, shards;
  for (sim::NodeId node = 0; node < nodes; ++node) {
    const bool is_server = std::ranges::binary_search(servers, node);
    shards.push_back(is_server ? 0 : static_cast<int>(workers.size()));
    if (!is_server) workers.push_back(node);
  }
  const ClientSampler fixed({.clients = of_workers->nodes(), .given = {shards}}, {{}});
  return std::make_unique<ClientLearner>(std::move(of_workers), nodes, fixed, std::move(workers));
}

}  // namespace consim::models
