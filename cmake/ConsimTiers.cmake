# Reads tests/second_tier.txt. A test that it lists as a whole gets the label `second_tier`, and one of which it lists some
# cases gets `both_tiers`. The test presets `first-tier` and `second-tier` select by these labels.
set(consim_tier_file "${PROJECT_SOURCE_DIR}/tests/second_tier.txt")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${consim_tier_file}")
file(STRINGS "${consim_tier_file}" consim_second_tier REGEX "^[^#]")

# Sets the variable RESULT to the listed cases of the test NAME.
function(consim_second_tier_cases name result)
  set(lines ${consim_second_tier})
  list(FILTER lines INCLUDE REGEX "^${name} ")
  set_property(GLOBAL APPEND PROPERTY CONSIM_USED_TIER_LINES ${lines})
  list(TRANSFORM lines REPLACE "^${name} " "")
  set(${result} "${lines}" PARENT_SCOPE)
endfunction()

# Labels those of the named tests that are listed as a whole.
function(consim_assign_tier)
  foreach(name IN LISTS ARGN)
    if(name IN_LIST consim_second_tier)
      set_property(TEST ${name} APPEND PROPERTY LABELS second_tier)
      set_property(GLOBAL APPEND PROPERTY CONSIM_USED_TIER_LINES ${name})
    endif()
  endforeach()
endfunction()

# Fails if a line names no test. Requires that all tests are defined. tests/conftest.py checks the names of cases.
function(consim_check_tiers)
  get_property(used GLOBAL PROPERTY CONSIM_USED_TIER_LINES)
  foreach(line IN LISTS consim_second_tier)
    if(NOT line IN_LIST used)
      message(SEND_ERROR "tests/second_tier.txt: there is no ${line}")
    endif()
  endforeach()
endfunction()
