# Plans the runs of a sweep and tunes its hyperparameters, for `consim batch` and for Python's consim.sweep.
consim_add_module(batch
  HEADERS halving.h plan.h tuned_batch.h tuning.h
  INTERNAL compared_runs.h continued_runs.h time_to_target.h what_if.h
  SOURCES compared_runs.cpp continued_runs.cpp halving.cpp plan.cpp time_to_target.cpp tuned_batch.cpp tuning.cpp
          what_if.cpp
  PUBLIC consim::analysis consim::run consim::scenarios
  PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>) # headers alone
consim_optimise_less(consim_batch)
