// Runs a sequence of algorithms, each for a range of steps (a phase). Every event is dispatched to
// the algorithm of its step.
//
// Nodes do not synchronize at the end of a phase, so several algorithms may be active at once, on
// different nodes. A node carries variables over to the next phase by name. Variables that the next
// algorithm does not use are reset.
//
//   std::vector<std::unique_ptr<Algorithm>> parts;       // steps 0 … 99, then 100 … 499
//   Phases run(std::move(parts));
//   Engine engine(cluster, {run, &swarm, observer});
//
// Requires at least one algorithm, and consecutive step ranges starting at 0. An asynchronous
// algorithm must be the only one.
//
// Complexity: O(phases) per event.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "sim/kernel/algorithm.h"

namespace consim::sim {

class Phases final : public Algorithm {
 public:
  using Algorithms = std::vector<std::unique_ptr<Algorithm>>;

  /// If `algorithms` joins some phases, `separate_phases` builds one algorithm for each, in case a
  /// checkpoint has their states separately.
  explicit Phases(Algorithms algorithms, std::function<Algorithms()> separate_phases = {});

  StepRange steps() const override { return {0, algorithms_.back()->steps().end}; }
  bool asynchronous() const override { return algorithms_.front()->asynchronous(); }
  void begin_step(NodeId node, std::uint32_t step, Outbox& outbox) override;
  void on(NodeId node, const Payload& event, Outbox& outbox) override;
  Decision decide(Tag tag, const Measurement& measured) override;
  bool has_quorum(std::uint32_t step) const override {
    return algorithms_[phase_of(step)]->has_quorum(step);
  }
  void has_begun(Tag tag) override { algorithms_[phase_of(tag.step)]->has_begun(tag); }
  bool sends_replies() const override { return algorithms_.front()->sends_replies(); }
  void end_at(std::uint32_t steps) override { algorithms_[phase_of(steps - 1)]->end_at(steps); }
  /// Saves only the phases that some node has reached, so a resumed run may change the later ones.
  void save(base::Saver& saver) override;
  void load(base::Loader& loader) override;
  void prefetch(NodeId node) const override { algorithms_[begun_ - 1]->prefetch(node); }

 private:
  std::size_t phase_of(std::uint32_t step) const {
    std::size_t phase = begins_.size() - 1;
    while (begins_[phase] > step) --phase;
    return phase;
  }

  void set_algorithms(Algorithms algorithms);

  Algorithms algorithms_;
  std::function<Algorithms()> separate_phases_;  ///< may be empty
  std::vector<std::uint32_t> begins_;            ///< first step of each phase
  std::size_t begun_ = 1;                        ///< number of phases that some node has reached
  bool are_separate_ = false;
};

}  // namespace consim::sim
