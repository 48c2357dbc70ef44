# consim_add_test(NAME SOURCES ... LINK ... [LABELS ...] [SUITES ...] [OPTIMIZED])
#
# One Boost.Test program `test_NAME`, run by CTest as `NAME`, or once for each of its SUITES under the suite's name.
# Without SUITES, each case that tests/second_tier.txt lists is a separate test, `NAME/SUITE/CASE`.
# Label `training`: needs LibTorch and seconds to minutes.
# RapidCheck draws from one fixed seed; RC_PARAMS="seed=…" ./test_NAME tries another.
#
# With CMAKE_UNITY_BUILD the sources of a program are compiled together. A source therefore opens its test suite first and
# has its helpers inside: two sources may then use the same names.
#
# The tests themselves aren't optimized, to save build time, except with OPTIMIZED. The code under test is.
include(ConsimTiers)
set(CONSIM_TEST_TIMEOUT 600 CACHE STRING "Seconds that a test may take")
# Idle threads of OpenBLAS and OpenMP would spin at full load while other tests wait for a core.
set(CONSIM_TEST_ENVIRONMENT OPENBLAS_THREAD_TIMEOUT=4 OMP_WAIT_POLICY=PASSIVE)

add_library(consim_test_main OBJECT "${PROJECT_SOURCE_DIR}/tests/support/main.cpp")
target_link_libraries(consim_test_main PUBLIC Boost::unit_test_framework)
target_compile_definitions(consim_test_main PUBLIC BOOST_TEST_DYN_LINK)
consim_compile_settings(consim_test_main)
# Not fmt: at -O0 its pragmas can leave GCC unable to compile Eigen after it.
consim_add_profile(test nothing <boost/test/unit_test.hpp>)
if(TARGET consim_test_headers)
  target_link_libraries(consim_test_headers PRIVATE consim_test_main)
  set_target_properties(consim_test_headers PROPERTIES POSITION_INDEPENDENT_CODE OFF)
  target_compile_options(consim_test_headers PRIVATE -fPIE)  # like the programs
endif()

function(consim_add_test name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "OPTIMIZED" "" "SOURCES;LINK;LABELS;SUITES")
  set(target test_${name})
  add_executable(${target} ${arg_SOURCES})
  target_link_libraries(${target} PRIVATE ${arg_LINK} consim_test_main)
  if(arg_OPTIMIZED)
    consim_optimise_less(${target})
  elseif(training IN_LIST arg_LABELS)  # LibTorch's definitions don't match the precompiled headers
    consim_optimise_nothing(${target})
  else()
    consim_use_profile(${target} test)
  endif()
  if(CMAKE_UNITY_BUILD)  # GCC warns of these without a reason when sources are included.
    target_compile_options(${target} PRIVATE
      "$<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage;-Wno-maybe-uninitialized;-Wno-restrict>")
  endif()
  target_compile_definitions(${target} PRIVATE
    CONSIM_SOURCE_DIR="${PROJECT_SOURCE_DIR}" CONSIM_BINARY_DIR="${PROJECT_BINARY_DIR}")
  consim_compile_settings(${target})
  set(options --color_output=no --catch_system_errors=no)
  if(arg_SUITES)
    set(tests ${arg_SUITES})
    foreach(suite IN LISTS arg_SUITES)
      add_test(NAME ${suite} COMMAND ${target} --run_test=${suite} ${options})
    endforeach()
  else()
    set(tests ${name})
    consim_second_tier_cases(${name} cases)
    list(TRANSFORM cases PREPEND --run_test=! OUTPUT_VARIABLE excluded)
    add_test(NAME ${name} COMMAND ${target} ${excluded} ${options})
    foreach(case IN LISTS cases)  # one at a time, so that a name without a match fails
      add_test(NAME ${name}/${case} COMMAND ${target} --run_test=${case} ${options})
      list(APPEND tests ${name}/${case})
      list(APPEND consim_second_tier ${name}/${case})
    endforeach()
  endif()
  set_tests_properties(${tests} PROPERTIES LABELS "${arg_LABELS}" TIMEOUT ${CONSIM_TEST_TIMEOUT}
    ENVIRONMENT "${CONSIM_TEST_ENVIRONMENT};RC_PARAMS=seed=20210718")
  consim_assign_tier(${tests})
endfunction()

# consim_add_pytest(NAME FILE... [PYTHON COMMAND...] [ENVIRONMENT ...] [LABELS ...] [CONFIGURATIONS ...])
#
# Runs files, or cases such as FILE::CLASS::METHOD, with pytest. The default interpreter is Debian's.
function(consim_add_pytest name)
  cmake_parse_arguments(arg "" "" "PYTHON;ENVIRONMENT;LABELS;CONFIGURATIONS" ${ARGN})
  if(NOT arg_PYTHON)
    set(arg_PYTHON /usr/bin/python3)
  endif()
  list(TRANSFORM arg_UNPARSED_ARGUMENTS PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/" OUTPUT_VARIABLE files)
  consim_second_tier_cases(${name} cases)
  if(cases)
    list(TRANSFORM cases PREPEND --second-tier=)
    list(APPEND arg_LABELS both_tiers)
  endif()
  add_test(NAME ${name} COMMAND ${arg_PYTHON} -B -m pytest ${files} -v -p subtests ${cases} CONFIGURATIONS ${arg_CONFIGURATIONS})
  list(APPEND arg_ENVIRONMENT ${CONSIM_TEST_ENVIRONMENT} PYTEST_DISABLE_PLUGIN_AUTOLOAD=1)
  set_tests_properties(${name} PROPERTIES LABELS "${arg_LABELS}" ENVIRONMENT "${arg_ENVIRONMENT}"
    TIMEOUT ${CONSIM_TEST_TIMEOUT} SKIP_RETURN_CODE 77)
  consim_assign_tier(${name})
endfunction()

# The interpreter for tests that mount a disk and fill it.
set(consim_python_with_disk /usr/bin/python3 "${PROJECT_SOURCE_DIR}/tests/support/small_disk.py")
