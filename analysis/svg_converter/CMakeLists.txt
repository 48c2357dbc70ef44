# The module that converts SVG figures to PDF and PNG, loaded on demand (run/results/exports.h).
consim_add_module(svg
  KIND MODULE
  SOURCES module.cpp
  PRIVATE consim::base PkgConfig::LIBRSVG)
target_compile_definitions(consim_svg PRIVATE CONSIM_VERSION="${CONSIM_VERSION}")
set_target_properties(consim_svg PROPERTIES
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/models"
  VERIFY_INTERFACE_HEADER_SETS OFF)
install(TARGETS consim_svg LIBRARY DESTINATION lib/consim)
