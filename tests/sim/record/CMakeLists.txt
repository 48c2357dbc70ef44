consim_add_test(record SOURCES checkpoint_file_test.cpp output_test.cpp resume_test.cpp
    run_recorder_test.cpp
    writer_test.cpp
  LINK consim::record consim::recorder consim_hdf5)

foreach(program scripted_writer repair_result)
  add_executable(${program} ${program}.cpp)
  target_link_libraries(${program} PRIVATE consim::record)
  consim_compile_settings(${program})
endforeach()

set(programs "CONSIM_RECORD_PROGRAMS=${CMAKE_CURRENT_BINARY_DIR}")
consim_add_pytest(record_reading test_reading.py ENVIRONMENT "${programs}")
consim_add_pytest(record_full_disk test_full_disk.py PYTHON ${consim_python_with_disk} ENVIRONMENT "${programs}")
