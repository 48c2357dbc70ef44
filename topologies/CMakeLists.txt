consim_add_module(topologies
  HEADERS
    contraction.h
    dense.h
    graph.h
    graph_structure.h
    lanczos.h
    mixing.h
    mixing_matrix.h
    optimal_weights.h
    report.h
    spec.h
    spectrum.h
    spectrum_methods.h
    symmetric_operator.h
    virtual_nodes.h
    families/alternating.h
    families/base_graph.h
    families/circulant.h
    families/cliques.h
    families/de_bruijn.h
    families/equitopo.h
    families/random_graphs.h
    families/exponential.h
    families/family.h
    families/graph_file.h
    families/hypercube.h
    families/matcha.h
    families/social_networks.h
    families/keys.h
    families/expanders.h
    families/random_pairs.h
    families/ring.h
    families/trees.h
    families/torus.h
    files/graph_file.h
    files/mixing_file.h
  INTERNAL files/table_layout.h
  SOURCES
    contraction.cpp
    dense.cpp
    graph.cpp
    graph_structure.cpp
    lanczos.cpp
    mixing.cpp
    mixing_matrix.cpp
    optimal_weights.cpp
    report.cpp
    spec.cpp
    spectrum.cpp
    spectrum_iterative.cpp
    symmetric_operator.cpp
    families/alternating.cpp
    families/base_graph.cpp
    families/circulant.cpp
    families/cliques.cpp
    families/de_bruijn.cpp
    families/equitopo.cpp
    families/random_graphs.cpp
    families/exponential.cpp
    families/graph_file.cpp
    families/hypercube.cpp
    families/matcha.cpp
    families/social_networks.cpp
    families/keys.cpp
    families/expanders.cpp
    families/random_pairs.cpp
    families/ring.cpp
    families/trees.cpp
    families/torus.cpp
    files/dimacs.cpp
    files/dot.cpp
    files/edge_list.cpp
    files/gml.cpp
    files/graph_file.cpp
    files/graphml.cpp
    files/matrix_market.cpp
    files/metis.cpp
    files/mixing_file.cpp
    files/pajek.cpp
    files/table_layout.cpp
    virtual_nodes.cpp
  PUBLIC consim::base consim::description Eigen3::Eigen
  PRIVATE Boost::headers consim_cholmod consim_clp LAPACK::LAPACK pugixml::pugixml Threads::Threads)

consim_former_headers(topologies/mixing_matrix.h topologies/sequence.h)
consim_former_headers(topologies/spectrum.h topologies/smallest_move.h)
consim_former_headers(topologies/report.h topologies/known_eigenvalues.h)
consim_former_headers(topologies/families/trees.h
  topologies/families/balanced_tree.h topologies/families/binary_tree.h topologies/families/star.h)
consim_former_headers(topologies/families/random_graphs.h
  topologies/families/barabasi_albert.h topologies/families/erdos_renyi.h topologies/families/random_geometric.h
  topologies/families/random_regular.h topologies/families/stochastic_block.h topologies/families/watts_strogatz.h)
consim_former_headers(topologies/families/cliques.h
  topologies/families/barbell.h topologies/families/complete.h topologies/families/ring_of_cliques.h)
consim_former_headers(topologies/families/exponential.h
  topologies/families/bipartite_exponential.h topologies/families/inner_outer_exponential.h topologies/families/one_peer_exponential.h)
consim_former_headers(topologies/families/social_networks.h topologies/families/davis_women.h topologies/families/karate.h)
consim_former_headers(topologies/families/random_pairs.h topologies/families/epidemic.h topologies/families/random_matching.h)
consim_former_headers(topologies/families/equitopo.h topologies/families/equidyn.h topologies/families/equistatic.h)
consim_former_headers(topologies/families/de_bruijn.h topologies/families/kautz.h)
consim_former_headers(topologies/families/expanders.h topologies/families/margulis.h topologies/families/paley.h)
consim_former_headers(topologies/families/hypercube.h topologies/families/one_peer_hypercube.h)
consim_former_headers(topologies/families/ring.h topologies/families/path.h)
