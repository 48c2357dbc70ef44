// The rank of this process under mpirun or Slurm. See base/cores.h for its share of the cores.
//
//   const Rank rank = own_rank();      // with `mpirun -n 4 consim …`: 0, 1, 2 or 3 of 4
//   if (rank.number == 0) print(…);
#pragma once

#include "apps/mpi/mpi_module.h"

namespace consim::apps {

/// Returns the rank among the processes launched together by mpirun or srun, or 0 of 1 for a single
/// process. Use it only where the processes needn't communicate: under srun they may be unable to.
Rank own_rank();

}  // namespace consim::apps
