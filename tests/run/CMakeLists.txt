consim_add_test(run SOURCES problems.cpp stored_results.cpp plan.cpp
  LINK consim::run consim::models)
consim_add_test(schedule SOURCES schedule.cpp gpu_assignment.cpp cluster_keys.cpp
  LINK consim::experiments consim::models)
consim_add_test(method_search SOURCES method_search.cpp LINK consim::experiments consim::models)

if(CONSIM_TORCH)
  consim_add_test(execution SOURCES execution.cpp LINK consim::run consim::models LABELS training)
  consim_add_test(algorithms_on_gpu SOURCES algorithms_on_gpu.cpp
    LINK consim::run consim::models consim_simulated_gpu LABELS training)
  add_dependencies(test_execution consim_models_torch)
  add_dependencies(test_algorithms_on_gpu consim_models_torch)
endif()
