# Subword tokenization (models/subwords.h) is a module loaded on demand. SentencePiece bundles its own protobuf, which
# must not clash with LibTorch's.
consim_add_module(subwords
  KIND MODULE
  SOURCES module.cpp
  PRIVATE consim::base consim_sentencepiece)
target_compile_definitions(consim_subwords PRIVATE
  CONSIM_VERSION="${CONSIM_VERSION}" SENTENCEPIECE_VERSION="${SENTENCEPIECE_VERSION}")
set_target_properties(consim_subwords PROPERTIES
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/models"
  VERIFY_INTERFACE_HEADER_SETS OFF)
install(TARGETS consim_subwords LIBRARY DESTINATION lib/consim)
