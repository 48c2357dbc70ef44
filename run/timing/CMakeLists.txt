# Questions about simulated time that need analysis/. retiming.h and gossip_time.h belong to consim::run.
consim_add_module(timing
  INTERNAL what_if.h
  SOURCES what_if.cpp
  PUBLIC consim::analysis consim::run consim::scenarios)
consim_optimise_less(consim_timing)
