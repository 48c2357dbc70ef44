# Configures without an error only if the optional dependency NAME of ConsimOptional.cmake is usable.
cmake_minimum_required(VERSION 4.4)
project(probe LANGUAGES C CXX)
include(../ConsimOptional.cmake)
cmake_language(CALL consim_search_${NAME})

list(TRANSFORM headers REPLACE ".+" "#include <\\0>\n")
string(JOIN "" program ${headers} "int main() {}\n")
try_compile(builds SOURCE_FROM_VAR main.cpp program CXX_STANDARD 23 LINK_LIBRARIES ${libraries} OUTPUT_VARIABLE output)
if(NOT builds)
  message(FATAL_ERROR "${output}")
endif()
