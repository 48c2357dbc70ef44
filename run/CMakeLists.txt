# Runs a scenario: assembles its parts, executes, writes checkpoints, resumes and branches.
set(git_revision "${CMAKE_CURRENT_BINARY_DIR}/git_revision.cpp")
add_custom_target(consim_git_revision BYPRODUCTS "${git_revision}"
  COMMAND "${CMAKE_COMMAND}" "-DSOURCE=${PROJECT_SOURCE_DIR}" "-DOUTPUT=${git_revision}"
          -P "${PROJECT_SOURCE_DIR}/cmake/git_revision.cmake"
  COMMENT "Looking up the revision of the source" VERBATIM)
consim_add_module(run
  HEADERS assemble.h assembly.h build_version.h memory_budget.h methods.h notes.h options.h fabric_notes.h federated.h
          ending.h execute.h forecast.h input_files.h limits.h machine.h membership.h memory.h network.h numerics.h phase_summary.h phases.h plan.h problems.h reference_run.h result_header.h unused_keys.h with_pilots.h
          checkpoints.h method_notes.h ring_note.h script.h extension.h gossip_time.h retiming.h ../scenarios/execute.h ../sim/run/execute.h
  INTERNAL client_rounds.h ordered_tests.h host_clock.h numerics_text.h private_state.h row_outputs.h run_notes.h stored_model.h stored_run.h tied_names.h
  SOURCES assemble.cpp build_version.cpp memory_budget.cpp methods.cpp notes.cpp ordered_tests.cpp client_rounds.cpp fabric_notes.cpp federated.cpp private_state.cpp
          ending.cpp execute.cpp forecast.cpp input_files.cpp limits.cpp machine.cpp membership.cpp memory.cpp network.cpp numerics.cpp phase_summary.cpp phases.cpp plan.cpp problems.cpp reference_run.cpp
          result_header.cpp checkpoints.cpp branches.cpp method_notes.cpp ring_note.cpp script.cpp stored_model.cpp stored_run.cpp row_outputs.cpp run_notes.cpp extension.cpp gossip_time.cpp retiming.cpp tied_names.cpp unused_keys.cpp with_pilots.cpp "${git_revision}"
  PUBLIC consim::scenarios consim::topologies consim::kernel consim::recorder consim::record
  PRIVATE consim::algorithms consim::models)
# The module's name in earlier versions.
add_library(consim_execution INTERFACE)
target_link_libraries(consim_execution INTERFACE consim::run)
set_target_properties(consim_execution PROPERTIES EXPORT_NAME execution)
set_property(GLOBAL APPEND PROPERTY CONSIM_MODULES execution)
add_dependencies(consim_run consim_git_revision)
target_compile_definitions(consim_run PRIVATE CONSIM_VERSION="${CONSIM_VERSION}")
set_source_files_properties("${git_revision}" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
consim_optimise_less(consim_run)
