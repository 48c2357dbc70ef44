# The Python package: python/consim, with the engine as the extension module consim._engine. It doesn't link LibTorch, so it
# works with the user's PyTorch.
find_package(nanobind 3.1 REQUIRED CONFIG HINTS "${PROJECT_SOURCE_DIR}/build/nanobind/nanobind/cmake")  # from ./dev

# From Python 3.12 on, one binary serves all later versions.
nanobind_add_module(consim_python STABLE_ABI NB_STATIC
  engine/caught_signals.cpp engine/counted_work.cpp engine/cpu_kernels.cpp engine/data.cpp engine/evaluation.cpp
  engine/exports.cpp engine/given.cpp engine/gpus.cpp engine/memory.cpp engine/model_info.cpp engine/module.cpp
  engine/program.cpp engine/python_backend.cpp engine/python_learner.cpp engine/python_optimizer.cpp engine/python_rule.cpp
  engine/results.cpp engine/rule_bindings.cpp engine/tensor_calls.cpp engine/rule_checks.cpp engine/runs.cpp engine/script.cpp engine/stop_request.cpp engine/study.cpp
  engine/comparison.cpp engine/protocol_run.cpp engine/python_protocol.cpp engine/rule_variables.cpp
  engine/sweep.cpp engine/timing.cpp engine/topology.cpp engine/values.cpp engine/watcher.cpp)
set_target_properties(consim_python PROPERTIES OUTPUT_NAME _engine
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/python/consim")
target_include_directories(consim_python PRIVATE "${PROJECT_SOURCE_DIR}")
target_include_directories(consim_python SYSTEM BEFORE PRIVATE "${NB_DIR}/include")  # not for our warnings
target_link_libraries(consim_python PRIVATE consim_program consim::experiments consim::run consim::models consim::scenarios consim::topologies consim::analysis)
consim_compile_settings(consim_python)

# The target `stub` rewrites consim/_engine.pyi from the built module, and the test python_stub compares the two.
set(consim_stub_command "${CMAKE_COMMAND}" -E env "PYTHONPATH=${PROJECT_BINARY_DIR}/python:${NB_DIR}/.."
  "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/engine/generate_stub.py")
set(consim_stub_command "${consim_stub_command}" PARENT_SCOPE)
add_custom_target(stub COMMAND ${consim_stub_command} DEPENDS consim_python VERBATIM)

# In the build tree the package is complete: PYTHONPATH=build/release/python.
# The component `python` is for packages of Python alone.
file(GLOB_RECURSE modules CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" consim/*.py consim/*.pyi consim/py.typed)
foreach(module IN LISTS modules)
  get_filename_component(package "${module}" DIRECTORY)
  file(MAKE_DIRECTORY "${PROJECT_BINARY_DIR}/python/${package}")
  file(CREATE_LINK "${CMAKE_CURRENT_SOURCE_DIR}/${module}" "${PROJECT_BINARY_DIR}/python/${module}" SYMBOLIC)
  install(FILES "${module}" DESTINATION "${package}" COMPONENT python EXCLUDE_FROM_ALL)
endforeach()
install(TARGETS consim_python LIBRARY DESTINATION consim COMPONENT python EXCLUDE_FROM_ALL)
