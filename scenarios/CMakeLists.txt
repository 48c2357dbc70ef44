consim_embed(examples consim::scenarios::embedded_examples scenarios/examples.h
  allreduce.toml cifar10.toml controlled.toml fashion.toml multi30k.toml non-iid-torus.toml phases.toml quadratic-ring.toml quickstart.toml
  timing-ring.toml benchmarks/topology-study.toml)
consim_add_module(scenarios
  HEADERS control_references.h examples.h former_values.h halving.h load.h key_docs.h 
          lock_step_obstacle.h overridden_keys.h scenario.h sweep.h
  INTERNAL schema/scenario_schema.h stored.h
  SOURCES control_references.cpp examples.cpp "${examples}" former_values.cpp halving.cpp load.cpp key_docs.cpp lock_step_obstacle.cpp sweep.cpp scenario.cpp stored.cpp
          overridden_keys.cpp schema/contradictions.cpp
          schema/cluster_contradictions.cpp 
          schema/params_schema.cpp schema/scenario_schema.cpp schema/script_schema.cpp schema/sweep_schema.cpp
          schema/training_schema.cpp
  PUBLIC consim::algorithms consim::base consim::cluster consim::description consim::models consim::topologies)
consim_optimise_less(consim_scenarios)
