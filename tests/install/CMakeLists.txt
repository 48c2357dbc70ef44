# The build, installed to a fresh folder, serves a project of its own that finds it there. Needs the whole build.
add_test(NAME install COMMAND "${CMAKE_COMMAND}"
  -DBUILD=${PROJECT_BINARY_DIR}
  -DCONSUMER=${CMAKE_CURRENT_SOURCE_DIR}/consumer
  -DSCENARIO=${PROJECT_SOURCE_DIR}/scenarios/timing-ring.toml
  -DVERSION=${CONSIM_VERSION}
  -DCOMPILER=${CMAKE_CXX_COMPILER}
  "-DFLAGS=${CMAKE_CXX_FLAGS}"
  -P "${CMAKE_CURRENT_SOURCE_DIR}/install.cmake")
set_tests_properties(install PROPERTIES TIMEOUT ${CONSIM_TEST_TIMEOUT})
consim_assign_tier(install)

consim_add_pytest(own_algorithm test_own_algorithm.py ENVIRONMENT "CONSIM_BINARY_DIR=${PROJECT_BINARY_DIR}")
