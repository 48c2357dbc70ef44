# LibTorch's headers take seconds to compile, so all sources that include them form one unit, and no public header
# includes them. The models come from the list in models/network.h.
consim_listed_parts(networks ../network.h models/networks)
consim_add_module(torch_learner
  HEADERS one_thread.h script_export.h torch_learner.h work_counter.h
  SOURCES compute_device.cpp compute_device.h fast_convolution.cpp fast_convolution.h fast_product.cpp fast_product.h
          own_kernels.h lower_precision.cpp lower_precision.h model.cpp model.h one_thread.cpp
          recorded_step.cpp recorded_step.h script_export.cpp thread_arguments.cpp thread_arguments.h torch_learner.cpp torch_worker.cpp work_counter.cpp
          ../networks/attention.cpp ../networks/attention.h ../networks/convolution.cpp ../networks/convolution.h ../networks/evonorm.cpp ../networks/evonorm.h
          ../networks/max_pool.cpp ../networks/max_pool.h ../networks/norm_relu.cpp ../networks/norm_relu.h
          ${networks_sources}
  PUBLIC consim::models
  PRIVATE consim_libtorch ${CMAKE_DL_LIBS})
# Bitwise reproducible on every machine (sim/learning/operations/vector_clones.h).
target_compile_options(consim_torch_learner PRIVATE -ffp-contract=off)
consim_optimise_less(consim_torch_learner) # the hot loops are inside LibTorch

# The module that is loaded on first use (models/module_file.h). It is built into the build tree's folder `models`.
consim_add_module(models_torch
  KIND MODULE
  SOURCES module.cpp
  PRIVATE consim::torch_learner consim_libtorch)
target_compile_definitions(consim_models_torch PRIVATE CONSIM_VERSION="${CONSIM_VERSION}")
set_target_properties(consim_models_torch PROPERTIES
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/models"
  VERIFY_INTERFACE_HEADER_SETS OFF)
install(TARGETS consim_models_torch LIBRARY DESTINATION lib/consim)
