// Distributes one run over several machines: `mpirun -n 4 consim run …` starts four processes. Rank
// 0 simulates and records. The other ranks compute its gradients and evaluations on all their
// threads.
//
//   if (const auto ranks = Ranks::join()) {
//     if (!ranks->leads()) return ranks->serve(threads), kDone;
//     options.others = ranks.get();
//   }
//
// Rank 0 sends each run's scenario to the other ranks, so they need no command line, but they must
// see the same files.
#pragma once

#include <memory>
#include <vector>

#include "apps/mpi/mpi_module.h"
#include "run/execute.h"

namespace consim::apps {

class Ranks final : public run::OtherProcesses {
 public:
  /// Returns null unless launched by MPI. Throws InputError if it was, but MPI support is missing.
  static std::unique_ptr<Ranks> join();
  /// On rank 0, shuts down the other ranks.
  ~Ranks() override;
  Ranks(const Ranks&) = delete;
  Ranks& operator=(const Ranks&) = delete;

  bool leads() const { return rank_.number == 0; }
  /// On every other rank, computes for rank 0 until it exits.
  void serve(int threads, const std::string& device);
  Workers begin(const scenarios::Scenario& scenario, const sim::Learner& learner) override;

 private:
  class RankLink;

  Ranks(const MpiModule& mpi, Rank rank);

  const MpiModule& mpi_;
  Rank rank_;
  std::vector<std::unique_ptr<RankLink>> links_;
};

}  // namespace consim::apps
