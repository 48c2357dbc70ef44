consim_embed(devices consim::sim::embedded_devices sim/cluster/embedded_profiles.h
  profiles/devices/a100-sxm4-40gb.toml profiles/devices/a100-sxm4-80gb.toml profiles/devices/b200-sxm-180gb.toml
  profiles/devices/cpu-2x-xeon-6148.toml
  profiles/devices/h100-sxm5-80gb.toml profiles/devices/h200-sxm5-141gb.toml profiles/devices/l40s-48gb.toml
  profiles/devices/mi300x-192gb.toml profiles/devices/p100-sxm2-16gb.toml
  profiles/devices/rtx-4090.toml profiles/devices/v100-pcie-16gb.toml profiles/devices/v100-sxm2-16gb.toml)
consim_embed(links consim::sim::embedded_links sim/cluster/embedded_profiles.h
  profiles/links/aws-tcp-25g.toml profiles/links/ethernet-10g.toml profiles/links/ethernet-1g.toml
  profiles/links/ethernet-25g.toml profiles/links/infiniband-edr.toml profiles/links/infiniband-hdr.toml
  profiles/links/infiniband-ndr.toml profiles/links/nvlink2.toml profiles/links/nvlink3.toml profiles/links/nvlink4.toml
  profiles/links/pcie3-x16.toml profiles/links/roce-100g.toml profiles/links/roce-400g.toml profiles/links/wan.toml)

consim_add_module(cluster
  HEADERS cluster.h collective.h distribution.h embedded_profiles.h fabric.h fabric_kinds.h flows.h group_cost.h link_schedule.h disturbances.h network.h network_cost.h pipelined_ring.h profiles.h
          delays.h fabric_file.h idle_network.h links.h region_all_reduce.h region_fabric.h
  SOURCES cluster.cpp collective.cpp distribution.cpp fabric_kinds.cpp flows.cpp group_cost.cpp link_schedule.cpp disturbances.cpp network_cost.cpp profiles.cpp fabric.cpp
          delays.cpp fabric_file.cpp idle_network.cpp link_units.cpp links.cpp pipelined_ring.cpp region_all_reduce.cpp
          region_fabric.cpp region_grid.cpp region_pairs.cpp region_table.cpp
          "${devices}" "${links}"
  PUBLIC consim::base consim::description consim::learning)
target_compile_options(consim_cluster PRIVATE $<$<NOT:$<CONFIG:Debug>>:-O3>)
