# Runs a scenario: assembles its parts, executes, writes checkpoints, resumes and branches.
set(git_revision "${CMAKE_CURRENT_BINARY_DIR}/git_revision.cpp")
add_custom_target(consim_git_revision BYPRODUCTS "${git_revision}"
  COMMAND "${CMAKE_COMMAND}" "-DSOURCE=${PROJECT_SOURCE_DIR}" "-DOUTPUT=${git_revision}"
          -P "${PROJECT_SOURCE_DIR}/cmake/git_revision.cmake"
  COMMENT "Looking up the revision of the source" VERBATIM)
consim_add_module(run
  HEADERS
    inputs/build_version.h inputs/input_files.h inputs/phase_summary.h inputs/reference_run.h
    assembly/assemble.h assembly/assembly.h assembly/dry_run.h assembly/federated.h assembly/limits.h assembly/machine.h
    assembly/membership.h assembly/memory_budget.h assembly/attack.h assembly/update_keys.h assembly/network.h assembly/phases.h
    resume/checkpoints.h resume/extension.h resume/numerics.h
    notes/fabric_notes.h notes/algorithm_notes.h notes/notes.h notes/unused_keys.h
    ending.h execute.h forecast.h memory.h options.h plan.h problems.h result_header.h script.h with_pilots.h
    timing/gossip_time.h timing/retiming.h
    inputs/scenario_source.h inputs/shareable.h inputs/stored_run.h
    assembly/client_owners.h assembly/client_results.h assembly/client_rounds.h assembly/private_state.h
    assembly/batch_times.h assembly/outer_layers.h assembly/overlap.h assembly/tied_names.h notes/range_note.h
    resume/numerics_text.h
    notes/checked_range.h notes/idle_values.h notes/note_sink.h notes/run_notes.h notes/starvation.h
    early_end.h host_clock.h row_outputs.h stored_model.h
  SOURCES
    inputs/build_version.cpp inputs/input_files.cpp inputs/phase_summary.cpp inputs/reference_run.cpp
    inputs/scenario_source.cpp inputs/shareable.cpp inputs/stored_run.cpp
    assembly/assemble.cpp assembly/client_results.cpp assembly/client_rounds.cpp assembly/federated.cpp
    assembly/batch_times.cpp assembly/client_owners.cpp assembly/outer_layers.cpp
    assembly/dry_run.cpp assembly/federated_notes.cpp assembly/limits.cpp assembly/machine.cpp
    assembly/membership.cpp assembly/memory_budget.cpp assembly/attack.cpp assembly/update_keys.cpp assembly/network.cpp assembly/overlap.cpp
    assembly/phases.cpp assembly/private_state.cpp assembly/tied_names.cpp
    resume/branches.cpp resume/checkpoints.cpp resume/extension.cpp resume/numerics.cpp
    notes/fabric_notes.cpp notes/algorithm_notes.cpp notes/notes.cpp notes/range_note.cpp notes/run_notes.cpp
    notes/checked_range.cpp notes/idle_values.cpp notes/note_sink.cpp notes/starvation.cpp notes/unused_keys.cpp
    early_end.cpp ending.cpp execute.cpp forecast.cpp memory.cpp plan.cpp problems.cpp result_header.cpp row_outputs.cpp script.cpp
    stored_model.cpp with_pilots.cpp
    timing/gossip_time.cpp timing/retiming.cpp
    "${git_revision}"
  PUBLIC consim::scenarios consim::topologies consim::kernel consim::recorder consim::record
  PRIVATE consim::algorithms consim::models)
add_dependencies(consim_run consim_git_revision)
target_compile_definitions(consim_run PRIVATE CONSIM_VERSION="${CONSIM_VERSION}")
set_source_files_properties("${git_revision}" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
consim_use_profile(consim_run support)

consim_embed(programs consim::run::embedded_programs run/results/pytorch_method.h results/pytorch_method.py)
consim_embed(probe consim::run::embedded_probe run/timing/probe.h timing/probe.py)

# What is built on runs and on analysis/, for the command and Python alike: questions about time, sweeps, comparisons of
# results, and consensus studies.
consim_add_module(experiments
  HEADERS
    batch/halving.h batch/plan.h batch/tuned_batch.h batch/tuning.h
    timing/calibration.h timing/measured_steps.h timing/nccl_tests.h timing/step_profile.h timing/topology_ranking.h
    timing/probe.h timing/remedies.h timing/suggested_keys.h timing/what_if.h
    batch/gpu_assignment.h batch/schedule.h batch/shared_folder.h batch/sweep_notes.h
    results/compared_runs.h results/continued_runs.h results/run_figure.h results/run_table.h results/time_to_target.h
    results/exports.h results/grouping.h results/key_columns.h results/labels.h results/run_diff.h results/pytorch_method.h
    study/html_report.h
    answers/answer_files.h answers/criterion.h
    compare/built_in.h compare/comparison.h compare/design.h compare/lookahead.h compare/method.h compare/report.h
    compare/search.h compare/stored_trials.h compare/trials.h compare/tuner.h
    study/answer.h study/choice.h study/clock.h study/design.h study/presentation.h study/study.h
  SOURCES
    timing/calibration.cpp timing/measured_steps.cpp timing/nccl_tests.cpp timing/step_profile.cpp
    timing/probe.cpp "${probe}" timing/remedies.cpp timing/suggested_keys.cpp timing/topology_ranking.cpp timing/what_if.cpp
    batch/gpu_assignment.cpp
    batch/halving.cpp batch/plan.cpp batch/schedule.cpp batch/shared_folder.cpp batch/tuned_batch.cpp batch/tuning.cpp
    results/compared_runs.cpp results/continued_runs.cpp results/time_to_target.cpp
    results/run_figure.cpp results/run_table.cpp results/pytorch_method.cpp "${programs}"
    results/exports.cpp results/grouping.cpp results/key_columns.cpp results/labels.cpp results/run_diff.cpp
    answers/answer_files.cpp answers/criterion.cpp study/html_report.cpp
    compare/built_in.cpp compare/comparison.cpp compare/design.cpp compare/lookahead.cpp compare/method.cpp
    compare/report.cpp compare/search.cpp compare/stored_trials.cpp compare/summary.cpp compare/tuner.cpp
    study/answer.cpp study/choice.cpp study/clock.cpp study/design.cpp study/presentation.cpp study/sentences.cpp
    study/study.cpp
  PUBLIC consim::analysis consim::run consim::scenarios
  PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>) # header-only
consim_use_profile(consim_experiments front_end)
