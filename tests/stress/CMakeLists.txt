# Random interruptions for some seconds; `./dev stress MINUTES` makes more of them. Exit code 77: nothing was compared.
add_test(NAME stress COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/stress.py" --minutes 0.1 --seed 4
  --program "$<TARGET_FILE:consim>" --keep "${PROJECT_BINARY_DIR}/stress")
set_tests_properties(stress PROPERTIES LABELS training TIMEOUT ${CONSIM_TEST_TIMEOUT} SKIP_RETURN_CODE 77)
consim_assign_tier(stress)
