# consim_add_fuzzer(NAME SOURCE [DEFINITION...])
#
# Adds the libFuzzer executable `fuzz_NAME` (clang only), seeded from corpus/NAME. `./dev fuzz` runs each for a minute.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  message(FATAL_ERROR "The fuzzers need clang: use the preset fuzz, or ./dev fuzz")
endif()

set_property(SOURCE ../topologies/graph.cpp ../topologies/files/pajek.cpp TARGET_DIRECTORY consim_topologies
  APPEND PROPERTY COMPILE_OPTIONS -fsanitize-coverage-ignorelist=${CMAKE_CURRENT_SOURCE_DIR}/no_coverage.txt)

function(consim_add_fuzzer name source)
  set(target fuzz_${name})
  add_executable(${target} ${source})
  target_link_libraries(${target} PRIVATE consim::topologies consim::models)
  target_compile_definitions(${target} PRIVATE ${ARGN})
  target_link_options(${target} PRIVATE -fsanitize=fuzzer)
  consim_compile_settings(${target})
endfunction()

consim_add_fuzzer(graphml fuzz_graph.cpp GRAPH_FORMAT=kGraphMl)
consim_add_fuzzer(dot fuzz_graph.cpp GRAPH_FORMAT=kDot)
consim_add_fuzzer(metis fuzz_graph.cpp GRAPH_FORMAT=kMetis)
consim_add_fuzzer(gml fuzz_graph.cpp GRAPH_FORMAT=kGml)
consim_add_fuzzer(pajek fuzz_graph.cpp GRAPH_FORMAT=kPajek)
consim_add_fuzzer(matrix_market fuzz_graph.cpp GRAPH_FORMAT=kMatrixMarket)
consim_add_fuzzer(edge_list fuzz_graph.cpp GRAPH_FORMAT=kEdgeList)
consim_add_fuzzer(mixing_matrix fuzz_mixing_matrix.cpp)
consim_add_fuzzer(topology_spec fuzz_topology_spec.cpp)
consim_add_fuzzer(idx fuzz_data_file.cpp DATA_FORMAT=kIdx)
consim_add_fuzzer(npy fuzz_data_file.cpp DATA_FORMAT=kNpy)
consim_add_fuzzer(text fuzz_data_file.cpp DATA_FORMAT=kText)
consim_add_fuzzer(tar fuzz_data_file.cpp DATA_FORMAT=kTar)
