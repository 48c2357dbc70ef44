consim_add_pytest(own_algorithm test_own_algorithm.py ENVIRONMENT "CONSIM_BINARY_DIR=${PROJECT_BINARY_DIR}")
consim_add_pytest(installed_headers test_installed_headers.py
  ENVIRONMENT "CONSIM_BINARY_DIR=${PROJECT_BINARY_DIR}" "CMAKE=${CMAKE_COMMAND}" "CXX=${CMAKE_CXX_COMPILER}")
