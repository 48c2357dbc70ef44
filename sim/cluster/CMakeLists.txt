consim_embed(devices consim::sim::embedded_devices sim/cluster/nodes/embedded_profiles.h
  profiles/devices/a100-sxm4-40gb.toml profiles/devices/a100-sxm4-80gb.toml profiles/devices/b200-sxm-180gb.toml
  profiles/devices/cpu-2x-xeon-6148.toml
  profiles/devices/h100-sxm5-80gb.toml profiles/devices/h200-sxm5-141gb.toml profiles/devices/l40s-48gb.toml
  profiles/devices/mi300x-192gb.toml profiles/devices/p100-sxm2-16gb.toml
  profiles/devices/rtx-4090.toml profiles/devices/rtx-5090.toml
  profiles/devices/v100-pcie-16gb.toml profiles/devices/v100-sxm2-16gb.toml)
consim_embed(links consim::sim::embedded_links sim/cluster/nodes/embedded_profiles.h
  profiles/links/aws-efa-100g.toml
  profiles/links/aws-tcp-25g.toml profiles/links/ethernet-10g.toml profiles/links/ethernet-1g.toml
  profiles/links/ethernet-25g.toml profiles/links/infiniband-edr.toml profiles/links/infiniband-hdr.toml
  profiles/links/infiniband-ndr.toml profiles/links/nvlink2.toml profiles/links/nvlink3.toml profiles/links/nvlink4.toml
  profiles/links/nvlink5.toml profiles/links/pcie3-x16.toml profiles/links/pcie4-x16.toml profiles/links/pcie5-x16.toml
  profiles/links/roce-100g.toml profiles/links/roce-400g.toml profiles/links/slingshot-11.toml profiles/links/wan.toml)

consim_add_module(cluster
  HEADERS
    nodes/distribution.h nodes/disturbances.h nodes/embedded_profiles.h nodes/profiles.h
    fabrics/delays.h fabrics/fabric.h fabrics/fabric_kinds.h fabrics/flows.h fabrics/network.h
    fabrics/region_fabric.h
    nodes/client_config.h server_transfers.h
    cluster.h collective.h group_cost.h idle_network.h link_changes.h link_schedule.h links.h nccl_sends.h network_cost.h pipelined_ring.h
    region_all_reduce.h fabrics/resends.h
    client_speeds.h ddp.h direct_exchange.h gloo.h link_names.h nccl.h fabrics/shared_link.h tcp.h
  SOURCES
    nodes/distribution.cpp nodes/disturbances.cpp nodes/profiles.cpp
    fabrics/delays.cpp fabrics/fabric.cpp fabrics/fabric_file.cpp fabrics/fabric_kinds.cpp fabrics/flows.cpp
    fabrics/region_fabric.cpp fabrics/region_grid.cpp fabrics/region_pairs.cpp
    fabrics/region_table.cpp
    nodes/client_config.cpp client_speeds.cpp nodes/client_table.cpp server_transfers.cpp
    cluster.cpp collective.cpp direct_exchange.cpp gloo.cpp group_cost.cpp idle_network.cpp link_changes.cpp link_schedule.cpp
    link_names.cpp links.cpp nccl.cpp nccl_sends.cpp network_cost.cpp pipelined_ring.cpp region_all_reduce.cpp fabrics/resends.cpp
    ddp.cpp fabrics/shared_link.cpp tcp.cpp
    "${devices}" "${links}"
  PUBLIC consim::base consim::description consim::learning)
consim_use_profile(consim_cluster simulator)
