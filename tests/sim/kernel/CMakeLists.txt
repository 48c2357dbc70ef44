# Matrices and runs for tests of time; used by the tests of the cluster and the algorithms too.
add_library(consim_timing_support STATIC
  "${PROJECT_SOURCE_DIR}/tests/support/mixing_builders.cpp"
  "${PROJECT_SOURCE_DIR}/tests/support/timed_run.cpp"
  "${PROJECT_SOURCE_DIR}/tests/support/uneven_cluster.cpp")
target_link_libraries(consim_timing_support PUBLIC consim::kernel consim::topologies)
consim_compile_settings(consim_timing_support)

consim_add_test(kernel
  SOURCES collectives.cpp engine.cpp event_queue.cpp
    node_account.cpp replay.cpp toy_algorithms.cpp ../../support/toy_learner.cpp
  LINK consim::kernel consim_timing_support rapidcheck)
