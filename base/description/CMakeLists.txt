# Declarative descriptions of configuration keys, for reading, validating and documenting them.
consim_add_module(description
  HEADERS document.h fields.h format.h forward.h function.h json_schema.h overrides.h report.h tagged.h
  SOURCES document.cpp fields.cpp format.cpp function.cpp json_schema.cpp overrides.cpp report.cpp tagged.cpp
  PUBLIC consim::base
  PRIVATE tomlplusplus::tomlplusplus)
consim_use_profile(consim_description support)
