consim_add_module(record
  HEADERS checkpoint_file.h joint_file.h new_file.h writer.h
  SOURCES checkpoint_file.cpp joint_file.cpp layout.cpp new_file.cpp row_table.cpp writer.cpp
  PUBLIC consim::results
  PRIVATE consim_hdf5)

# The observer of a run; no HDF5.
consim_add_module(recorder
  HEADERS overheard.h run_recorder.h tensorboard_log.h timing_rows.h
  SOURCES overheard.cpp run_recorder.cpp tensorboard_log.cpp timing_rows.cpp
  PUBLIC consim::kernel consim::learning consim::results
  PRIVATE Boost::headers)
consim_use_profile(consim_record support)
consim_use_profile(consim_recorder simulator)
