# Groups and compares finished runs, for the tables and figures of the command and of Python.
consim_add_module(compare
  INTERNAL compared_runs.h continued_runs.h time_to_target.h
  SOURCES compared_runs.cpp continued_runs.cpp time_to_target.cpp
  PUBLIC consim::analysis consim::run consim::scenarios
  PRIVATE consim::batch consim::timing $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>) # headers alone
consim_optimise_less(consim_compare)
