// Algorithms that wrap Gossip, and hold back a node's step until the node has received the model.
//
//   auto phase = std::make_unique<Gossip>(std::move(rule), w, Gossip::Config{.steps = {100, 200}});
//   MembershipChange run(std::move(phase), {{.node = 5, .sponsor = 0}});
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "sim/algorithms/gossip.h"

namespace consim::sim {

/// Forwards the calls that don't concern the transfer.
class GossipWrapper : public Algorithm {
 public:
  explicit GossipWrapper(std::unique_ptr<Gossip> gossip) : gossip_(std::move(gossip)) {}

  StepRange steps() const override { return gossip_->steps(); }
  VariableSet variables() const override { return gossip_->variables(); }
  Decision decide(Tag tag, const Measurement& seen) override { return gossip_->decide(tag, seen); }
  void has_begun(Tag tag) override { gossip_->has_begun(tag); }
  void prefetch(NodeId node) const override { gossip_->prefetch(node); }

 protected:
  Gossip& gossip() const { return *gossip_; }

 private:
  std::unique_ptr<Gossip> gossip_;
};

/// A phase that begins because nodes join or leave (sim/learning/members.h). Each new node first
/// receives x and the rule's common variables from its sponsor. All other variables are reset.
class MembershipChange final : public GossipWrapper {
 public:
  struct Newcomer {
    NodeId node = 0, sponsor = 0;
  };

  MembershipChange(std::unique_ptr<Gossip> gossip, std::vector<Newcomer> newcomers)
      : GossipWrapper(std::move(gossip)), newcomers_(std::move(newcomers)) {}

  VariableSet taken_over() const override { return gossip().rule().common_variables(); }
  void begin_step(NodeId node, std::uint32_t step, Outbox& outbox) override;
  void on(NodeId node, const Payload& event, Outbox& outbox) override;
  void save(base::Saver& saver) override { gossip().save(saver); }
  void load(base::Loader& loader) override { gossip().load(loader); }

 private:
  std::vector<Newcomer> newcomers_;
};

/// Client sampling (models/clients.h): a sampled client starts when it has received the model, and
/// takes all steps up to the next periodic one. To charge for the transfer, node i sends a message
/// of the model's size to node i + 1; the variables themselves don't move.
class ClientRounds final : public GossipWrapper {
 public:
  ClientRounds(std::unique_ptr<Gossip> gossip, int nodes)
      : GossipWrapper(std::move(gossip)), awaited_(static_cast<std::size_t>(nodes)) {}

  void begin_step(NodeId node, std::uint32_t step, Outbox& outbox) override;
  void on(NodeId node, const Payload& event, Outbox& outbox) override;
  void save(base::Saver& saver) override { gossip().persist(saver, awaited_); }
  void load(base::Loader& loader) override { gossip().persist(loader, awaited_); }

 private:
  /// Per node: the number of models that it has yet to receive; negative if some arrived early.
  std::vector<std::int32_t> awaited_;
};

}  // namespace consim::sim
