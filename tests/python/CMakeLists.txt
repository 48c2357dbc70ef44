# The Python package. Every file runs with CONSIM_TEST_PYTHON, or without one with the Python that the package was built for.
function(consim_add_python_test name file python)
  add_test(NAME ${name} COMMAND "${python}" -B "${CMAKE_CURRENT_SOURCE_DIR}/${file}" -v ${ARGN})
  set(path "${PROJECT_BINARY_DIR}/python")
  if(file STREQUAL test_other_tools.py AND NOT CONSIM_TEST_PYTHON)
    # `./dev test` installs what this test needs. The others don't see it.
    file(GLOB tools "${PROJECT_SOURCE_DIR}/build/python-tools/lib/python*/site-packages")
    string(APPEND path ":${tools}")
  endif()
  set(environment "${CONSIM_TEST_ENVIRONMENT}" "PYTHONPATH=${path}" "CONSIM_PROGRAM=$<TARGET_FILE:consim>"
    "CONSIM_NO_LOCKS_LIBRARY=$<TARGET_FILE:consim_test_no_locks>")
  set_tests_properties(${name} PROPERTIES LABELS training TIMEOUT ${CONSIM_TEST_TIMEOUT} ENVIRONMENT "${environment}")
endfunction()

file(GLOB files CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" test_*.py)
foreach(file IN LISTS files)
  string(REGEX REPLACE "^test_(.*)\\.py$" "python_\\1" name "${file}")
  consim_add_python_test(${name} ${file} "${consim_test_python}")
endforeach()

# Beside the newest PyTorch, Debian's runs the files that depend most on its version, and the tests that need TorchScript.
if(CONSIM_TEST_PYTHON)
  foreach(name built_in counted_work custom_models kernels launch_command networks)
    consim_add_python_test(python_debian_${name} test_${name}.py "${Python_EXECUTABLE}")
  endforeach()
  foreach(name program two_builds)
    consim_add_python_test(python_debian_${name} test_${name}.py "${Python_EXECUTABLE}" -k torchscript)
  endforeach()
endif()
