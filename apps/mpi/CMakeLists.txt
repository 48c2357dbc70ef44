# The module that consim loads when started by mpirun (mpi_module.h). Everything else works without MPI.
consim_add_module(mpi
  KIND MODULE
  HEADERS mpi_module.h
  SOURCES module.cpp
  PRIVATE MPI::MPI_CXX)
target_compile_definitions(consim_mpi PRIVATE CONSIM_VERSION="${CONSIM_VERSION}")
set_target_properties(consim_mpi PROPERTIES
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/models"
  VERIFY_INTERFACE_HEADER_SETS OFF)
install(TARGETS consim_mpi LIBRARY DESTINATION lib/consim)
