add_library(consim_flow_case STATIC flow_case.cpp)
target_link_libraries(consim_flow_case PUBLIC consim::cluster)
consim_compile_settings(consim_flow_case)

consim_add_test(cluster
  SOURCES collective.cpp device.cpp distribution.cpp flows.cpp disturbances.cpp
    measured_profiles.cpp network.cpp shared_link.cpp tcp.cpp
  LINK consim::cluster consim_flow_case rapidcheck
  OPTIMIZED) # its oracles compute for some time

if(consim_has_simgrid)
  consim_add_test(simgrid SOURCES simgrid.cpp LINK consim::cluster consim_flow_case "${SIMGRID_LIBRARY}")
else()
  add_test(NAME simgrid COMMAND "${CMAKE_COMMAND}" -E echo "skipped: needs libsimgrid-dev")
  set_tests_properties(simgrid PROPERTIES SKIP_REGULAR_EXPRESSION "^skipped:")
endif()
