consim_add_test(analysis SOURCES first_difference.cpp graph_layout.cpp least_squares.cpp quantity.cpp result_table.cpp run_chart.cpp ticks.cpp timeline.cpp verdict.cpp LINK consim::analysis)
consim_add_test(explanation SOURCES explanation.cpp LINK consim::analysis consim::algorithms consim::recorder)
