# The Python package. Every file runs with CONSIM_TEST_PYTHON, or without one with the Python that the package was built for.
set(path "PYTHONPATH=${PROJECT_BINARY_DIR}/python")
set(common LABELS training
  ENVIRONMENT "CONSIM_PROGRAM=$<TARGET_FILE:consim>" "CONSIM_NO_LOCKS_LIBRARY=$<TARGET_FILE:consim_test_no_locks>"
    "CONSIM_MARKING_LIBRARY=$<TARGET_FILE:consim_test_marking_rule>")
math(EXPR timeout "3 * ${CONSIM_TEST_TIMEOUT}")  # some files start dozens of processes, which each import PyTorch

file(GLOB files CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" test_*.py)
foreach(file IN LISTS files)
  string(REGEX REPLACE "^test_(.*)\\.py$" "\\1" name "${file}")
  consim_add_pytest(python_${name} ${file} PYTHON "${consim_test_python}" ${common} ENVIRONMENT "${path}" LABELS package)
  set_tests_properties(python_${name} PROPERTIES TIMEOUT ${timeout})

  # The second tier repeats the file with Debian's PyTorch, which is too old to launch scripts.
  if(CONSIM_TEST_PYTHON AND NOT name MATCHES "^launch")
    set(tools "")
    if(name STREQUAL other_tools)  # `./dev test-all` installs what this test needs. The others don't see it.
      set(tools ":${PROJECT_SOURCE_DIR}/build/python-tools/lib/python${Python_VERSION_MAJOR}.${Python_VERSION_MINOR}/site-packages")
    endif()
    consim_add_pytest(python_debian_${name} ${file} PYTHON "${Python_EXECUTABLE}" ${common} ENVIRONMENT "${path}${tools}"
      LABELS second_tier)
  endif()
endforeach()

# The preset `first-tier` replaces the tests with the label `package` by shards, each of which imports PyTorch once.
# There are so many that a shard stays within half of its timeout on a slow CPU.
set(shards 8)
set(shard 0)
foreach(file IN LISTS files)
  string(REGEX REPLACE "^test_(.*)\\.py$" "python_\\1" name "${file}")
  if(NOT name IN_LIST consim_second_tier)
    consim_second_tier_cases(${name} cases)
    string(JOIN " --second-tier=" arguments ${file} ${cases})
    math(EXPR shard "${shard} % ${shards} + 1")
    list(APPEND shard_${shard} "${arguments}")
  endif()
endforeach()
get_test_property(python_runs ENVIRONMENT environment)
foreach(shard RANGE 1 ${shards})
  add_test(NAME python_shard_${shard} CONFIGURATIONS shards
    COMMAND "${consim_test_python}" -B "${CMAKE_CURRENT_SOURCE_DIR}/shared_imports.py" ${shard_${shard}})
  # The high cost starts them first.
  set_tests_properties(python_shard_${shard} PROPERTIES ENVIRONMENT "${environment}" TIMEOUT ${timeout} COST 1000)
endforeach()

add_test(NAME python_stub COMMAND ${consim_stub_command} --check)

# The first tier uses Debian's PyTorch for TorchScript, which current versions lack, and where its arithmetic or defaults differ.
if(CONSIM_TEST_PYTHON)
  consim_add_pytest(python_debian_selection
    test_built_in.py::BuiltIn::test_torchscript_trains_as_in_the_program
    test_counted_work.py::NativeBuild::test_it_counts_torchscript_as_the_package_does
    test_evaluations.py::Comparisons::test_a_built_in_model_is_exported_as_torchscript
    test_program.py::Program::test_trained_networks_become_torchscript
    test_two_builds.py::Measures::test_a_tie_in_torchscript_is_not_private_by_its_later_name
    test_optimizers.py::Reference::test_an_optimizer_with_unusual_state
    test_workload_keys.py::Training::test_bfloat16_equals_a_plain_loop_with_autocast
    PYTHON "${Python_EXECUTABLE}" ${common} ENVIRONMENT "${path}")
endif()
