add_test(NAME release COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/test_release.py" -v)

add_test(NAME manual COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/test_manual.py" -v)
set_tests_properties(manual PROPERTIES ENVIRONMENT "CONSIM_PROGRAM=$<TARGET_FILE:consim>" TIMEOUT ${CONSIM_TEST_TIMEOUT})

if(CONSIM_MODULES)
  add_test(NAME optional_dependencies
    COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/test_optional.py" "${CMAKE_COMMAND}" -v)
endif()
