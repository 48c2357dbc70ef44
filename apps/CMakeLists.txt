consim_embed(notebook consim::apps::embedded_notebooks apps/notebook.h ../docs/first-steps.ipynb)
add_library(consim_program STATIC
  batch/board.cpp batch/child.cpp batch/jobs.cpp batch/run_batch.cpp batch/shared_folder.cpp
  batch_command.cpp benchmark_command.cpp calibrate_command.cpp command.cpp compared_runs.cpp completion_command.cpp data_command.cpp diff_command.cpp estimate_command.cpp evaluate_command.cpp explain_command.cpp export_command.cpp info_command.cpp init_command.cpp launch_command.cpp list_command.cpp measured_steps.cpp nccl_tests.cpp one_network.cpp own_share.cpp plot_command.cpp print.cpp profile_command.cpp program.cpp progress.cpp ranks.cpp repair_command.cpp report_command.cpp run_command.cpp 
  run_summary.cpp schema_command.cpp study_command.cpp table_command.cpp terminal.cpp time_left.cpp topology_command.cpp topology_ranking.cpp trace_command.cpp validate_command.cpp watch_command.cpp write_file.cpp "${notebook}")
target_include_directories(consim_program PUBLIC "${PROJECT_SOURCE_DIR}")
target_link_libraries(consim_program PRIVATE
  consim::analysis consim::batch consim::models consim::results consim::run consim::study CLI11::CLI11 nlohmann_json::nlohmann_json)
target_compile_definitions(consim_program PRIVATE CONSIM_VERSION="${CONSIM_VERSION}")
consim_compile_settings(consim_program)
consim_optimise_less(consim_program)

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
