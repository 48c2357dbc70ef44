# How much each target of a release build is optimized, and the precompiled headers that targets with the same options share.
# A target that asks for nothing gets CMake's -O3.

# -O1 for code that isn't performance-critical, which saves a third of its compile time.
function(consim_optimise_less target)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
endfunction()

# -O2 for the simulator, with the loop optimizations of -O3. The further inlining of -O3 costs up to a third more compile time.
function(consim_optimise_normally target)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O2>
    "$<$<AND:$<CONFIG:Release>,$<CXX_COMPILER_ID:GNU>>:-fvect-cost-model=dynamic;-funswitch-loops;-fpeel-loops;-fsplit-loops>")
endfunction()

# -Og for code that only describes keys and options, plans and prints, which saves another fifth.
function(consim_optimise_least target)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-Og>)
endfunction()

# -O0 for tests. The code under test is optimized.
function(consim_optimise_nothing target)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O0>)
endfunction()

# For the simulator's inner loops. GCC stops inlining when a unit has grown by 40 %. A unit of many sources reaches that limit
# before its small functions are inlined, and runs 6 % more instructions.
function(consim_inline_more target)
  target_compile_options(${target} PRIVATE "$<$<CXX_COMPILER_ID:GNU>:SHELL:--param inline-unit-growth=400>")
endfunction()

# consim_add_profile(NAME LEVEL [HEADER...]): the options of consim_optimise_LEVEL, with the standard library and the
# HEADERs precompiled. Only unity release builds with GCC precompile, so the others still notice a missing include.
function(consim_add_profile name level)
  set_property(GLOBAL PROPERTY CONSIM_LEVEL_OF_${name} ${level})
  if(NOT (CMAKE_UNITY_BUILD AND CMAKE_BUILD_TYPE STREQUAL Release AND CMAKE_CXX_COMPILER_ID STREQUAL GNU))
    return()
  endif()
  set(target consim_${name}_headers)
  file(CONFIGURE OUTPUT ${target}.cpp CONTENT "")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL "${CMAKE_CURRENT_BINARY_DIR}/${target}.cpp")
  set_target_properties(${target} PROPERTIES UNITY_BUILD OFF)
  target_link_libraries(${target} PRIVATE fmt::fmt)
  consim_compile_settings(${target})
  cmake_language(CALL consim_optimise_${level} ${target})
  target_precompile_headers(${target} PRIVATE <algorithm> <array> <chrono> <cmath> <deque> <filesystem> <fstream> <functional>
    <map> <memory> <numeric> <optional> <ranges> <set> <span> <string> <variant> <vector> ${ARGN})
endfunction()

# The target must have no other option that affects the generated code, since GCC would mix it with those of the headers.
function(consim_use_profile target name)
  get_property(level GLOBAL PROPERTY CONSIM_LEVEL_OF_${name})
  cmake_language(CALL consim_optimise_${level} ${target})
  if(TARGET consim_${name}_headers)
    target_precompile_headers(${target} REUSE_FROM consim_${name}_headers)
  endif()
endfunction()
