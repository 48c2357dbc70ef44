# Derives a consensus study from a scenario and answers it, for `consim study` and for Python's consim.study.
consim_add_module(study
  INTERNAL answer.h design.h presentation.h study.h
  SOURCES answer.cpp design.cpp presentation.cpp sentences.cpp study.cpp
  PUBLIC consim::analysis consim::run consim::scenarios
  PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>) # headers alone
consim_optimise_less(consim_study)
