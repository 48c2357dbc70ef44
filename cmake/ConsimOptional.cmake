# Optional dependencies. consim_find_optional(NAME) sets consim_has_NAME.
#
# A package may be half installed: headers without a library, or a compiler wrapper that names missing folders. find_package
# may then fail fatally, even with QUIET. So another CMake process (probe/CMakeLists.txt) looks for it first, and builds a
# program with it.
#
# consim_search_NAME looks for the package, and sets `headers` and `libraries` for that program.
macro(consim_search_mpi)
  find_package(MPI QUIET COMPONENTS CXX)
  set(headers mpi.h)
  set(libraries MPI::MPI_CXX)
endmacro()

macro(consim_search_downloads)
  find_package(CURL 7.68 QUIET)
  find_package(OpenSSL 1.1.1 QUIET COMPONENTS Crypto)
  set(headers curl/curl.h openssl/evp.h)
  set(libraries CURL::libcurl OpenSSL::Crypto)
endmacro()

macro(consim_search_librsvg)
  find_package(PkgConfig QUIET)
  pkg_check_modules(LIBRSVG QUIET IMPORTED_TARGET librsvg-2.0>=2.50)
  set(headers cairo-pdf.h librsvg/rsvg.h)
  set(libraries PkgConfig::LIBRSVG)
endmacro()

macro(consim_search_sentencepiece)
  find_path(SENTENCEPIECE_INCLUDE_DIR sentencepiece_trainer.h)
  find_library(SENTENCEPIECE_LIBRARY sentencepiece)
  find_library(SENTENCEPIECE_TRAIN_LIBRARY sentencepiece_train)
  add_library(consim_sentencepiece INTERFACE IMPORTED)
  target_include_directories(consim_sentencepiece INTERFACE ${SENTENCEPIECE_INCLUDE_DIR})
  target_link_libraries(consim_sentencepiece INTERFACE ${SENTENCEPIECE_TRAIN_LIBRARY} ${SENTENCEPIECE_LIBRARY})
  set(headers stdint.h sentencepiece_processor.h sentencepiece_trainer.h)  # version 0.1.97 doesn't include the first
  set(libraries consim_sentencepiece)
endmacro()

macro(consim_search_simgrid)
  find_library(SIMGRID_LIBRARY simgrid)
  set(headers simgrid/host.h)
  set(libraries ${SIMGRID_LIBRARY})
endmacro()

# Only a success is cached, so that a package is found once it is installed.
function(consim_probe name)
  set(folder "${PROJECT_BINARY_DIR}/probes/${name}")
  set(settings "")
  get_cmake_property(variables CACHE_VARIABLES)
  foreach(variable IN LISTS variables)
    get_property(type CACHE ${variable} PROPERTY TYPE)
    if(NOT type MATCHES "INTERNAL|STATIC")
      string(APPEND settings "set([==[${variable}]==] [==[$CACHE{${variable}}]==] CACHE STRING \"\")\n")
    endif()
  endforeach()
  file(REMOVE_RECURSE "${folder}")
  file(WRITE "${folder}/settings.cmake" "${settings}")
  execute_process(
    COMMAND "${CMAKE_COMMAND}" -G "${CMAKE_GENERATOR}" -C "${folder}/settings.cmake" -DNAME=${name}
            -S "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/probe" -B "${folder}"
    RESULT_VARIABLE failed OUTPUT_FILE "${folder}/log.txt" ERROR_FILE "${folder}/log.txt")
  if(failed)
    message(STATUS "Optional dependency ${name}: missing or incomplete (${folder}/log.txt)")
  else()
    set(consim_has_${name} TRUE CACHE INTERNAL "")
  endif()
endfunction()

macro(consim_find_optional name)
  if(NOT consim_has_${name})
    consim_probe(${name})
  endif()
  if(consim_has_${name})
    cmake_language(CALL consim_search_${name})
    unset(headers)
    unset(libraries)
  endif()
endmacro()
