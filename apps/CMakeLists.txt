consim_embed(notebook consim::apps::embedded_notebooks apps/notebook.h ../docs/first-steps.ipynb)
add_library(consim_program STATIC
    terminal/print.cpp terminal/progress.cpp terminal/terminal.cpp terminal/time_left.cpp
    command.cpp one_network.cpp own_share.cpp program.cpp ranks.cpp
    run_summary.cpp
    batch/board.cpp batch/child.cpp batch/jobs.cpp batch/stages.cpp batch/run_batch.cpp
    commands/batch_command.cpp commands/benchmark_command.cpp commands/calibrate_command.cpp
    commands/completion_command.cpp commands/data_command.cpp commands/diff_command.cpp commands/estimate_command.cpp
    commands/evaluate_command.cpp commands/explain_command.cpp commands/export_command.cpp commands/info_command.cpp
    commands/init_command.cpp commands/launch_command.cpp commands/list_command.cpp commands/plot_command.cpp
    commands/profile_command.cpp commands/repair_command.cpp commands/report_command.cpp commands/run_command.cpp
    commands/schema_command.cpp commands/compare_command.cpp commands/study_command.cpp commands/table_command.cpp commands/topology_command.cpp
    commands/trace_command.cpp commands/validate_command.cpp commands/watch_command.cpp
    "${notebook}")
target_include_directories(consim_program PUBLIC "${PROJECT_SOURCE_DIR}")
target_link_libraries(consim_program PRIVATE
  consim::analysis consim::experiments consim::models consim::results consim::run CLI11::CLI11 nlohmann_json::nlohmann_json)
target_compile_definitions(consim_program PRIVATE CONSIM_VERSION="${CONSIM_VERSION}")
consim_compile_settings(consim_program)
consim_use_profile(consim_program front_end)

add_executable(consim main.cpp)
target_link_libraries(consim PRIVATE consim_program)
set_target_properties(consim PROPERTIES ENABLE_EXPORTS ON) # for custom algorithm libraries
consim_compile_settings(consim)
if(TARGET consim_models_torch)
  add_dependencies(consim consim_models_torch)
endif()
if(MPI_CXX_FOUND)
  add_subdirectory(mpi)
  add_dependencies(consim consim_mpi)
endif()
