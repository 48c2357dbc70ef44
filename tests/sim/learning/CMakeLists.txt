consim_add_test(learning
  SOURCES adam.cpp column_kernels.cpp compression.cpp executor.cpp gram.cpp local_models.cpp muon.cpp node_effects.cpp node_models.cpp
    recomputed_buffers.cpp remote_worker.cpp rounds.cpp row_pool.cpp plan.cpp sgd.cpp spread.cpp stopped_evaluations.cpp swarm.cpp task_graph.cpp
    ../../support/toy_learner.cpp
  LINK consim::learning consim_decompositions rapidcheck)
