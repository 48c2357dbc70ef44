consim_listed_parts(optimizers optimizer.h sim/learning/optimizers)
consim_add_module(learning
  HEADERS aggregation.h attacks.h column_kernels.h compression.h cosine_blocks.h evaluation.h executor.h gram.h learner.h low_rank.h measurement.h
          measures.h members.h moments.h node_effects.h optimizer.h optimizer_part.h plan.h learning_rate.h stop_when.h remote_worker.h store.h swarm.h
          tensor_task.h variable.h vector_clones.h versions.h ${optimizers_headers}
  SOURCES aggregation.cpp attacks.cpp column_kernels.cpp compression.cpp cosine_blocks.cpp measurement.cpp evaluation.cpp executor.cpp gram.cpp low_rank.cpp
          measures.cpp members.cpp moments.cpp optimizer.cpp remote_worker.cpp learning_rate.cpp stop_when.cpp swarm.cpp training_tasks.cpp versions.cpp ${optimizers_sources}
  PUBLIC consim::base consim::results Threads::Threads
  PRIVATE consim::description consim::topologies Eigen3::Eigen)
# -ffp-contract=off: bitwise identical results on every machine; see vector_clones.h.
set_source_files_properties(column_kernels.cpp cosine_blocks.cpp gram.cpp low_rank.cpp ${optimizers_sources} PROPERTIES COMPILE_OPTIONS "-O3;-ffp-contract=off")
consim_inline_more(consim_learning)
