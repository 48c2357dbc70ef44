# cmake --install: the program in bin, the module with the LibTorch models in lib/consim (it installs itself, beside its
# target), and what a rule in C++ needs (docs/adding-an-algorithm.md), so that another project can write
#
#   find_package(consim REQUIRED)
#   target_link_libraries(mine PRIVATE consim::algorithms)
include(CMakePackageConfigHelpers)

set(consim_installed algorithms base cluster description kernel learning results topologies)
foreach(package IN ITEMS cholmod clp hdf5 utf8proc)
  set_target_properties(consim_${package} PROPERTIES EXPORT_NAME package_${package})
  list(APPEND consim_installed ${package})
endforeach()
list(TRANSFORM consim_installed PREPEND consim_)
install(TARGETS ${consim_installed} EXPORT consimTargets
  ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}"
  INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/consim")
install(CODE "
  include(\"${CMAKE_CURRENT_LIST_DIR}/install_header.cmake\")
  consim_install_header(sim/algorithms/any_rule.h \"${PROJECT_SOURCE_DIR}\" \"${CMAKE_INSTALL_INCLUDEDIR}/consim\")")
if(TARGET consim)
  install(TARGETS consim RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}")
endif()

set(consim_package_dir "${CMAKE_INSTALL_LIBDIR}/cmake/consim")
install(EXPORT consimTargets NAMESPACE consim:: DESTINATION "${consim_package_dir}")
configure_package_config_file("${CMAKE_CURRENT_LIST_DIR}/consimConfig.cmake.in"
  "${PROJECT_BINARY_DIR}/consimConfig.cmake" INSTALL_DESTINATION "${consim_package_dir}")
write_basic_package_version_file("${PROJECT_BINARY_DIR}/consimConfigVersion.cmake" COMPATIBILITY AnyNewerVersion)
install(FILES "${PROJECT_BINARY_DIR}/consimConfig.cmake" "${PROJECT_BINARY_DIR}/consimConfigVersion.cmake"
  DESTINATION "${consim_package_dir}")
install(FILES LICENSE README.md CHANGELOG.md docs/references.bib TYPE DOC)
