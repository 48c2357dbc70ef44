consim_listed_parts(optimizers optimizer.h sim/learning/optimizers)
consim_add_module(learning
  HEADERS adversary.h aggregation.h attacks.h backend.h backlog.h batched_tasks.h client_models.h client_states.h column_kernels.h common_rows.h compression.h cosine_blocks.h custom_optimizer.h evaluation.h gram.h
          layer_names.h learner.h lock_step.h low_rank.h measurement.h measures.h members.h metric_tasks.h moments.h node_effects.h node_models.h node_variables.h
          operation.h optimizer.h optimizer_part.h plan.h private_state.h learning_rate.h stop_when.h
          radial_mean.h random_fragments.h remote_worker.h row_memory.h row_pool.h sender_mean.h store.h swarm.h task_executor.h
          tensor_function.h tensor_task.h tensor_work.h variable.h vector_clones.h versions.h ${optimizers_headers}
  INTERNAL row_owner.h store_views.h
  SOURCES adversary.cpp aggregation.cpp attacks.cpp backlog.cpp batched_tasks.cpp client_models.cpp column_kernels.cpp compression.cpp cosine_blocks.cpp measurement.cpp
          evaluation.cpp gram.cpp lock_step.cpp low_rank.cpp measures.cpp members.cpp metric_tasks.cpp moments.cpp node_buffers.cpp node_variables.cpp optimizer.cpp
          node_averages.cpp private_state.cpp radial_mean.cpp remote_worker.cpp learning_rate.cpp stop_when.cpp
          row_memory.cpp sender_mean.cpp swarm.cpp task_executor.cpp tensor_work.cpp training_tasks.cpp optimizer_step.cpp versions.cpp
          ${optimizers_sources}
  PUBLIC consim::base consim::results Threads::Threads
  PRIVATE consim::description consim::topologies Eigen3::Eigen)
# -ffp-contract=off: bitwise identical results on every machine; see vector_clones.h.
# -fno-math-errno: loops with a square root can be vectorized.
set_source_files_properties(column_kernels.cpp cosine_blocks.cpp gram.cpp low_rank.cpp ${optimizers_sources} PROPERTIES COMPILE_OPTIONS "-O3;-ffp-contract=off;-fno-math-errno")
consim_inline_more(consim_learning)
consim_former_headers(sim/learning/tensor_work.h sim/learning/executor.h)
