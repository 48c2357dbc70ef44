# consim_add_bench(NAME SOURCES ... LINK ...)
#
# Adds the Google Benchmark executable `bench_NAME`. `./dev bench` builds and runs all of them.
find_package(benchmark REQUIRED)
add_custom_target(benchmarks)

function(consim_add_bench name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;LINK")
  set(target bench_${name})
  add_executable(${target} ${arg_SOURCES})
  target_link_libraries(${target} PRIVATE ${arg_LINK} benchmark::benchmark_main)
  consim_compile_settings(${target})
  add_dependencies(benchmarks ${target})
endfunction()

consim_add_bench(event_engine SOURCES event_engine.cpp LINK consim::algorithms)
if(consim_has_simgrid)
  consim_add_bench(networks SOURCES networks.cpp ../tests/support/mixing_builders.cpp LINK consim::algorithms "${SIMGRID_LIBRARY}")
endif()

if(CONSIM_TORCH)
  if(NOT TARGET consim_bare_loop)
    add_subdirectory("${PROJECT_SOURCE_DIR}/tests/support/bare_loop" bare_loop)
  endif()
  add_library(consim_timed_training STATIC training_run.cpp ../tests/support/mixing_builders.cpp)
  target_link_libraries(consim_timed_training PUBLIC
    consim::algorithms consim::torch_learner consim::bare_loop benchmark::benchmark)
  consim_compile_settings(consim_timed_training)
  foreach(name training cifar study_systems)
    consim_add_bench(${name} SOURCES ${name}.cpp LINK consim_timed_training)
    consim_optimise_less(bench_${name})  # the measured code is compiled elsewhere
  endforeach()
  consim_add_bench(recording SOURCES recording.cpp LINK consim::recorder consim::record consim::models)
  add_dependencies(bench_recording consim_models_torch)
endif()
consim_add_bench(mixing SOURCES mixing.cpp LINK consim::learning)
consim_add_bench(topologies SOURCES topologies.cpp LINK consim::topologies)
consim_add_bench(spectrum SOURCES spectrum.cpp LINK consim::topologies)
