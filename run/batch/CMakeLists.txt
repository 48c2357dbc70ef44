# Plans the runs of a sweep and tunes its hyperparameters, for `consim batch` and for Python's consim.sweep.
consim_add_module(batch
  HEADERS halving.h plan.h tuned_batch.h tuning.h
  SOURCES halving.cpp plan.cpp tuned_batch.cpp tuning.cpp
  PUBLIC consim::analysis consim::run consim::scenarios
  PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>) # headers alone
consim_optimise_less(consim_batch)
