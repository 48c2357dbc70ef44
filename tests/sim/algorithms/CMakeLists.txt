consim_add_test(algorithms
  SOURCES closed_forms.cpp consensus_control.cpp cycle_mean.cpp delivery_order.cpp dsgd.cpp dsgd_control.cpp
       neighbours.cpp rendezvous.cpp shared_ports.cpp
  LINK consim::algorithms consim_timing_support rapidcheck)

add_library(consim_rule_support STATIC rule_run.cpp)
target_link_libraries(consim_rule_support PUBLIC consim::algorithms consim::models consim_decompositions Boost::unit_test_framework)
target_compile_definitions(consim_rule_support PUBLIC BOOST_TEST_DYN_LINK)
consim_compile_settings(consim_rule_support)
consim_optimise_less(consim_rule_support)

# Each source in rules/ has the test suite of its name, for one algorithm in training.
file(GLOB rules CONFIGURE_DEPENDS rules/*.cpp)
set(suites ${rules})
list(TRANSFORM suites REPLACE ".*/(.*)\\.cpp$" "\\1")
consim_add_test(rules SOURCES ${rules} LINK consim_rule_support SUITES ${suites})
