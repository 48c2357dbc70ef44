consim_add_module(results
  HEADERS file_access.h hdf5_handle.h header.h reader.h repair.h rows.h schema.h superblock.h timing_rows.h word_hash.h
          metric_columns.h notes.h
  SOURCES dataset_reader.cpp file_access.cpp hdf5_handle.cpp metric_columns.cpp notes.cpp reader.cpp
          repair.cpp schema.cpp superblock.cpp
  PUBLIC consim::base
  PRIVATE consim_hdf5)
consim_use_profile(consim_results support)
