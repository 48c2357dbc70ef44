# For custom algorithms, which consim loads as plugins. The executable provides all symbols, so there is nothing to link.
if(NOT TARGET consim::algorithms)
  add_library(consim::algorithms INTERFACE IMPORTED)
  target_include_directories(consim::algorithms INTERFACE "${CMAKE_CURRENT_LIST_DIR}/../../../include/consim")
  target_compile_features(consim::algorithms INTERFACE cxx_std_23)
endif()
