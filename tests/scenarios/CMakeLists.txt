consim_add_test(scenarios
  SOURCES bad_input.cpp control_references.cpp document.cpp
    phases.cpp profiles.cpp random_scenario.cpp random_training.cpp reference.cpp renames.cpp save.cpp sweep.cpp
  LINK consim::run consim::scenarios rapidcheck)
