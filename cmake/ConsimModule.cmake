# consim_add_module(NAME HEADERS ... SOURCES ... PUBLIC ... PRIVATE ... [KIND STATIC|SHARED|MODULE])
#
# One library of the project: `consim_NAME`, alias `consim::NAME`. HEADERS are those that other modules may include, each
# compiled on its own by the target `all_verify_interface_header_sets`. Includes are written from the top of the tree
# ("topologies/mixing.h"), and a target sees only what PUBLIC and PRIVATE name.
#
# With CMAKE_UNITY_BUILD a module's sources are compiled as one unit, which takes a fraction of the time. Where the
# anonymous namespaces of two of them have the same name, give one the property SKIP_UNITY_BUILD_INCLUSION.
include(GNUInstallDirs)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # consim has none, and CMake leaves scanned sources out of unity builds

find_program(CONSIM_CCACHE ccache DOC "Compiler cache, used where it is installed")
if(CONSIM_CCACHE AND NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER)
  # With paths relative to the source tree, all clones and work trees share the cached objects. Precompiled
  # headers need the second setting.
  set(CMAKE_CXX_COMPILER_LAUNCHER "${CMAKE_COMMAND}" -E env "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}"
    "CCACHE_SLOPPINESS=pch_defines,time_macros" "${CONSIM_CCACHE}")
endif()

function(consim_compile_settings target)
  target_compile_features(${target} PUBLIC cxx_std_23)
  set_target_properties(${target} PROPERTIES CXX_EXTENSIONS OFF POSITION_INDEPENDENT_CODE ON)
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wshadow)
  # When GCC 16.2 keeps the temporaries of a range-based for loop alive, as C++23 asks, it also destroys those that were never
  # made, such as the T in `for (auto x : f(no && T().ok()))`. So they end before the loop begins (tests/base/compiler.cpp).
  target_compile_options(${target} PRIVATE "$<$<CXX_COMPILER_ID:GNU>:-fno-range-for-ext-temps>")
  # Messages of failed checks name their source file without the path of the checkout.
  target_compile_options(${target} PRIVATE "-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=")
  if(CMAKE_UNITY_BUILD)
    # Keeps GCC from collecting garbage in its memory. A large unit takes 6 % less time and 0.7 GB more.
    target_compile_options(${target} PRIVATE "$<$<CXX_COMPILER_ID:GNU>:SHELL:--param ggc-min-heapsize=4000000>")
  endif()
  # GCC warns of copies of vector<bool> without a reason.
  target_compile_options(${target} PRIVATE "$<$<CXX_COMPILER_ID:GNU>:-Wno-array-bounds>")
endfunction()

# consim_listed_parts(NAME LIST FOLDER): NAME_headers are the headers that the header LIST includes from FOLDER, and
# NAME_sources the sources of the same names.
macro(consim_listed_parts name list folder)
  get_filename_component(list_path ${list} ABSOLUTE)  # Ninja refuses two spellings of one file.
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${list_path})
  file(STRINGS ${list} ${name}_headers REGEX "^#include \"${folder}/")
  list(TRANSFORM ${name}_headers REPLACE "^#include \"(.*)\"$" "${PROJECT_SOURCE_DIR}/\\1")
  list(TRANSFORM ${name}_headers REPLACE "\\.h$" ".cpp" OUTPUT_VARIABLE ${name}_sources)
endmacro()

# consim_embed(SOURCE FUNCTION HEADER FILE...): sets the variable SOURCE to a source file that defines FUNCTION, which
# HEADER declares and which gives the files' contents (base/embedded_text.h).
function(consim_embed source function header)
  string(REGEX REPLACE ".*::" "" name ${function})
  set(output "${CMAKE_CURRENT_BINARY_DIR}/${name}.cpp")
  set(files ${ARGN})
  list(TRANSFORM files PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/")
  add_custom_command(OUTPUT "${output}"
    COMMAND "${CMAKE_COMMAND}" "-DOUTPUT=${output}" "-DHEADER=${header}" "-DFUNCTION=${function}" "-DFILES=${files}"
            -P "${PROJECT_SOURCE_DIR}/cmake/embed_texts.cmake"
    DEPENDS ${files} "${PROJECT_SOURCE_DIR}/cmake/embed_texts.cmake"
    COMMENT "Embedding ${name}" VERBATIM)
  # clang-tidy reads the sources without a build, which makes this file.
  set_source_files_properties("${output}" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  set(${source} "${output}" PARENT_SCOPE)
endfunction()

function(consim_add_module name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "KIND" "HEADERS;SOURCES;PUBLIC;PRIVATE")
  if(NOT arg_KIND)
    set(arg_KIND STATIC)
  endif()
  set(target consim_${name})
  add_library(${target} ${arg_KIND})
  add_library(consim::${name} ALIAS ${target})
  target_sources(${target} PRIVATE ${arg_SOURCES})
  target_include_directories(${target} PUBLIC "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>")
  target_link_libraries(${target} PUBLIC ${arg_PUBLIC} PRIVATE ${arg_PRIVATE})
  consim_compile_settings(${target})
  set_target_properties(${target} PROPERTIES EXPORT_NAME ${name})

  # The header set has its own target, since CMake would otherwise install all of it with the library.
  add_library(${target}_interface INTERFACE)
  target_sources(${target}_interface INTERFACE FILE_SET HEADERS BASE_DIRS "${PROJECT_SOURCE_DIR}" FILES ${arg_HEADERS})
  target_link_libraries(${target}_interface INTERFACE ${target})
  set_target_properties(${target}_interface PROPERTIES VERIFY_INTERFACE_HEADER_SETS ON)
endfunction()
