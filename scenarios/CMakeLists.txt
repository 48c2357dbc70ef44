consim_embed(examples consim::scenarios::embedded_examples scenarios/loading/examples.h
  allreduce.toml cifar10.toml controlled.toml fashion.toml multi30k.toml non-iid-ring.toml non-iid-torus.toml phases.toml quadratic-ring.toml
  quickstart.toml timing-ring.toml benchmarks/topology-study.toml)
consim_add_module(scenarios
  HEADERS
    config/halving.h config/lock_step_obstacle.h config/given_keys.h config/scenario.h
    loading/control_references.h loading/examples.h loading/key_docs.h loading/load.h loading/sweep.h
    loading/renames.h loading/stored.h
    schema/contradictions.h schema/scenario_schema.h schema/secrets.h schema/sweep_schema.h
  SOURCES
    config/halving.cpp config/lock_step_obstacle.cpp config/given_keys.cpp
    config/scenario.cpp
    loading/control_references.cpp loading/examples.cpp loading/key_docs.cpp loading/load.cpp loading/stored.cpp
    loading/point_problems.cpp loading/renames.cpp loading/sweep.cpp
    schema/cluster_contradictions.cpp schema/contradictions.cpp schema/params_schema.cpp schema/scenario_schema.cpp
    schema/script_schema.cpp schema/secrets.cpp schema/sweep_schema.cpp schema/training_schema.cpp
    "${examples}"
  PUBLIC consim::algorithms consim::base consim::cluster consim::description consim::models consim::topologies)
consim_use_profile(consim_scenarios front_end)
