// Logs the messages on chosen edges to files, for studies of what an honest-but-curious neighbor
// can learn.
//
//   MessageLog log({"ring.messages", {{.from = 3, .to = 4}}}, swarm, &tracer);
//
// Each message becomes a NumPy array of float64, ring.messages/3-4/000017-0.npy for round 0 of step
// 17, with one row for each variable that it carried. If the algorithm sends fragments, the round
// is the fragment's index, and the array holds only that fragment. For a random fragment it has
// all columns, with NaN in the others. All-reduces send no such messages. A resumed run writes the
// same files again.
//
// Errors: if an array can't be written, `failure` gives the reason and logging stops. Complexity:
// the simulation waits for the tensors of each logged message.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "sim/kernel/node_account.h"
#include "sim/learning/swarm.h"
#include "topologies/graph.h"

namespace consim::record {

class MessageLog final : public sim::ActivityObserver {
 public:
  /// The number of fragments per model, from step `start` on.
  struct Fragments {
    std::int64_t start = 0;
    std::uint16_t count = 1;
    bool is_random = false;
  };
  struct Config {
    std::filesystem::path folder;
    std::vector<topologies::Edge> edges;
    std::vector<Fragments> pieces = {{}};              ///< ascending, from step 0
    std::vector<sim::ParameterBlock> parameters = {};  ///< the layout of a row
  };

  /// All events are passed on to `next`, which may be null.
  MessageLog(const Config& config, sim::Swarm& swarm, sim::ActivityObserver* next)
      : config_(config), swarm_(swarm), next_(next) {}

  /// Removes the files of an earlier run and writes parameters.csv, which maps columns to names.
  void start_over();
  const std::optional<std::string>& failure() const { return failure_; }

  void computes(sim::NodeId node, std::uint32_t step, base::Interval time) override {
    if (next_ != nullptr) next_->computes(node, step, time);
  }
  void sends(const sim::Event& message, base::Time begin) override {
    if (next_ != nullptr) next_->sends(message, begin);
  }
  void receives(const sim::Event& message) override;
  void joins(const sim::Event& end, base::Interval time, base::Bytes sent) override {
    if (next_ != nullptr) next_->joins(end, time, sent);
  }

 private:
  std::filesystem::path folder_of(const topologies::Edge& edge) const;

  Config config_;
  sim::Swarm& swarm_;
  sim::ActivityObserver* next_;
  std::optional<std::string> failure_;
};

}  // namespace consim::record
