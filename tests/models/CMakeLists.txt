consim_add_test(models_random SOURCES clients_test.cpp draws_test.cpp partitions_test.cpp partition_test.cpp quadratic_test.cpp
  LINK consim::models rapidcheck)
set_tests_properties(models_random PROPERTIES ENVIRONMENT "RC_PARAMS=seed=1")
consim_add_test(models_data SOURCES batch_assembly_test.cpp cifar_test.cpp dataset_test.cpp download_test.cpp idx_file_test.cpp npy_file_test.cpp operator_work_test.cpp
  real_files_test.cpp text_test.cpp
  LINK consim::models LibArchive::LibArchive ZLIB::ZLIB)
foreach(set cifar10 fashion_mnist)
  add_test(NAME models_real_${set}
    COMMAND test_models_data --run_test=real_files/${set} --log_level=message --color_output=no --catch_system_errors=no)
  set_tests_properties(models_real_${set} PROPERTIES TIMEOUT ${CONSIM_TEST_TIMEOUT} SKIP_REGULAR_EXPRESSION "skipped: ")
endforeach()

if(CONSIM_TORCH)
  if(NOT TARGET consim_bare_loop)
    add_subdirectory("${PROJECT_SOURCE_DIR}/tests/support/bare_loop" bare_loop)
  endif()
  consim_add_test(models_torch SOURCES batch_statistics_test.cpp fast_convolution_test.cpp fast_product_test.cpp kernels_test.cpp
      max_pool_test.cpp norm_relu_test.cpp network_test.cpp plain_loop_test.cpp sample_gradient_test.cpp
      torch_learner_test.cpp work_counter_test.cpp write_networks.cpp ../support/mixing_builders.cpp
    LINK consim_training_support consim::torch_learner consim::bare_loop consim_libtorch LABELS training)
  consim_add_test(models_gpu SOURCES gpu_test.cpp
    LINK consim::torch_learner consim_simulated_gpu LABELS training)
  consim_add_pytest(networks_in_python test_networks_in_python.py ENVIRONMENT "CONSIM_TEST_MODELS=$<TARGET_FILE:test_models_torch>")
  consim_add_test(models_torch_module SOURCES torch_module_test.cpp
    LINK consim::models LABELS training)
  add_dependencies(test_models_torch_module consim_models_torch)
endif()
