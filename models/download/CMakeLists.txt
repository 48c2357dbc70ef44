# Downloads (models/download.h) are a module loaded on demand, because libcurl loads about thirty other libraries.
consim_add_module(download
  KIND MODULE
  SOURCES module.cpp
  PRIVATE consim::base CURL::libcurl OpenSSL::Crypto)
target_compile_definitions(consim_download PRIVATE CONSIM_VERSION="${CONSIM_VERSION}")
set_target_properties(consim_download PROPERTIES
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/models"
  VERIFY_INTERFACE_HEADER_SETS OFF)
install(TARGETS consim_download LIBRARY DESTINATION lib/consim)
