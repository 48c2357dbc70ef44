consim_listed_parts(optimizers optimizers/optimizer.h sim/learning/optimizers)
consim_add_module(learning
  HEADERS
    learner/custom_optimizer.h learner/layer_names.h learner/learner.h learner/members.h learner/node_effects.h
    learner/node_models.h learner/remote_worker.h learner/rounds.h
    operations/aggregation.h operations/attacks.h operations/averaging.h operations/column_kernels.h operations/compression.h
    operations/cosine_blocks.h operations/gram.h operations/low_rank.h operations/operation.h operations/private_state.h
    operations/quantization.h operations/random_fragments.h operations/roles.h operations/tensor_function.h operations/variable.h operations/vector_clones.h
    schedules/learning_rate.h schedules/measurement.h schedules/plan.h schedules/stop_when.h
    optimizers/optimizer.h optimizers/optimizer_part.h
    tasks/backend.h tasks/batched_tasks.h tasks/metric_tasks.h tasks/moments.h tasks/radial_mean.h tasks/row_memory.h
    tasks/row_pool.h tasks/sender_mean.h tasks/store.h tasks/task_executor.h tasks/tensor_task.h tasks/tensor_work.h
    tasks/round_updates.h tasks/versions.h
    adversary.h backlog.h client_models.h client_states.h common_rows.h evaluation.h lock_step.h measures.h
    node_variables.h sent_buffers.h swarm.h
    ${optimizers_headers}
    tasks/node_scope.h tasks/row_owner.h tasks/store_views.h tasks/thread_setup.h
  SOURCES
    learner/members.cpp learner/remote_worker.cpp learner/rounds.cpp
    operations/attacks.cpp operations/compression.cpp
    operations/private_state.cpp
    schedules/learning_rate.cpp schedules/measurement.cpp schedules/stop_when.cpp
    optimizers/optimizer.cpp
    tasks/batched_tasks.cpp tasks/metric_tasks.cpp tasks/moments.cpp tasks/optimizer_step.cpp tasks/radial_mean.cpp
    tasks/row_memory.cpp tasks/task_executor.cpp tasks/tensor_work.cpp tasks/training_tasks.cpp
    tasks/node_scope.cpp tasks/round_updates.cpp tasks/versions.cpp
    adversary.cpp backlog.cpp client_models.cpp evaluation.cpp lock_step.cpp measures.cpp node_averages.cpp
    node_calls.cpp node_hooks.cpp node_variables.cpp sent_buffers.cpp swarm.cpp
  PUBLIC consim::base consim::results Threads::Threads
  PRIVATE consim::description consim::topologies Eigen3::Eigen)
consim_optimise_normally(consim_learning)
consim_inline_more(consim_learning)

# The loops over parameters have their own options.
# -ffp-contract=off: bitwise identical results on every machine; see operations/vector_clones.h.
# -fno-math-errno: loops with a square root can be vectorized.
add_library(consim_learning_loops OBJECT
  operations/aggregation.cpp operations/column_kernels.cpp operations/cosine_blocks.cpp operations/gram.cpp
  operations/low_rank.cpp operations/quantization.cpp tasks/sender_mean.cpp
  ${optimizers_sources})
consim_compile_settings(consim_learning_loops)
consim_inline_more(consim_learning_loops)
target_link_libraries(consim_learning_loops PRIVATE consim::description Eigen3::Eigen)
target_compile_options(consim_learning_loops PRIVATE -O3 -ffp-contract=off -fno-math-errno)
target_sources(consim_learning PRIVATE $<TARGET_OBJECTS:consim_learning_loops>)
