// The rank of this process, if mpirun or Slurm has started it. base/cores.h has its share of cores.
//
//   const Rank rank = own_rank();      // of `mpirun -n 4 consim …`: 0, 1, 2 or 3 of 4
//   if (rank.number == 0) print(…);
#pragma once

#include "apps/mpi/mpi_module.h"

namespace consim::apps {

/// Of the processes that were started together, by mpirun or srun; 0 of 1 if it was started alone.
/// Only for programs that needn't talk to each other: those that srun starts may not be able to.
Rank own_rank();

}  // namespace consim::apps
