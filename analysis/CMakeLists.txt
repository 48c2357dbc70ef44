# Embeds the report page in one source file.
set(report_parts "${CMAKE_CURRENT_BINARY_DIR}/report_parts.cpp")
add_custom_command(OUTPUT "${report_parts}"
  COMMAND "${CMAKE_COMMAND}" "-DOUTPUT=${report_parts}" "-DPAGE=${CMAKE_CURRENT_SOURCE_DIR}/report"
          -P "${CMAKE_CURRENT_SOURCE_DIR}/report/embed.cmake"
  DEPENDS report/page.html report/page.css report/page.js report/scales.js report/embed.cmake
  COMMENT "Embedding the report page" VERBATIM)
set_source_files_properties("${report_parts}" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

consim_add_module(analysis
  HEADERS aligned_text.h chart.h explanation.h explanation_figures.h first_difference.h graph_layout.h least_squares.h node_order.h quantity.h report.h result_table.h run_chart.h svg.h svg_module.h timeline.h topology_comparison.h topology_picture.h
          statistics.h latex_text.h new_file.h topology_facts.h training_faults.h verdict.h
  SOURCES aligned_text.cpp chart.cpp chart_script.cpp explanation.cpp explanation_figures.cpp first_difference.cpp graph_layout.cpp latex_text.cpp least_squares.cpp legend.cpp metric_quantity.cpp new_file.cpp node_order.cpp quantity.cpp report.cpp result_table.cpp run_chart.cpp svg.cpp table_text.cpp timeline.cpp topology_comparison.cpp topology_facts.cpp topology_picture.cpp training_faults.cpp verdict.cpp "${report_parts}"
  PUBLIC consim::base consim::cluster consim::results consim::topologies
  PRIVATE Boost::headers $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>) # header-only
consim_use_profile(consim_analysis support)
if(LIBRSVG_FOUND)
  add_subdirectory(svg_converter)
  add_dependencies(consim_analysis consim_svg)
endif()
