# Checks the operating system and the compiler, and says how to install what is missing on this system.

# The same list is in docs/install.md. Libraries from conda need conda's compiler, so the advice is always the whole
# environment. gxx_linux-64 is a GCC that sets the search paths when the environment is activated.
# The newest Python often lacks wheels of the package's dependencies.
string(JOIN " " consim_conda_packages gxx_linux-64=16 python=3.13 pip git fmt libboost-devel pugixml eigen zlib libarchive hdf5=1
  tomlplusplus cli11 nlohmann_json liblapack libblas openblas libcholmod coin-or-clp libutf8proc)

# consim_advice(RESULT [APT PACKAGE...] [CONDA PACKAGE...]): sets RESULT to the commands that help on this system. APT
# lists the missing Debian packages, if installing them is enough, and CONDA those beyond the list above.
function(consim_advice result)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "APT;CONDA")
  list(JOIN arg_APT " " apt)
  string(JOIN " " conda ${consim_conda_packages} ${arg_CONDA})
  cmake_host_system_information(RESULT system QUERY DISTRIB_INFO)
  if(NOT system_PRETTY_NAME)
    set(system_PRETTY_NAME "this system")
  endif()
  if(CMAKE_CXX_COMPILER MATCHES "-conda-linux-")
    set(apt "")  # that compiler doesn't use the system's libraries
  endif()

  set(advice "Install the compiler and the libraries with conda, and repeat the installation in that environment:")
  if((system_ID STREQUAL "debian" AND system_VERSION_ID VERSION_LESS 12 AND system_VERSION_ID) OR
     (system_ID STREQUAL "ubuntu" AND system_VERSION_ID VERSION_LESS 24.04))
    string(PREPEND advice "The packages of ${system_PRETTY_NAME} are too old. ")
  elseif(apt AND "${system_ID} ${system_ID_LIKE}" MATCHES "debian|ubuntu")
    string(CONCAT advice "On ${system_PRETTY_NAME}, run this as root:\n  apt-get install ${apt}\n"
                         "Without root, use a conda environment, and repeat the installation in it:")
  endif()
  # CMake doesn't wrap indented lines.
  set(${result} "${advice}\n  conda create -n consim -c conda-forge ${conda}\n  conda activate consim\n" PARENT_SCOPE)
endfunction()

# consim_stop(PROBLEM [APT PACKAGE...] [CONDA PACKAGE...]): ends the configuration with the problem and its remedy.
macro(consim_stop problem)
  consim_advice(consim_remedy ${ARGN})
  message(FATAL_ERROR "${problem}\n${consim_remedy}")
endmacro()

if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "consim runs only on Linux, but this system is ${CMAKE_SYSTEM_NAME} ${CMAKE_SYSTEM_VERSION}. "
    "Install it in a Linux container or virtual machine, such as Debian 13, or on Windows in WSL 2.")
endif()

# CMake's own error for a missing compiler names no package.
if(NOT CMAKE_CXX_COMPILER)
  if(NOT "$ENV{CXX}" STREQUAL "")
    get_filename_component(consim_compiler "$ENV{CXX}" PROGRAM PROGRAM_ARGS consim_compiler_arguments)
    set(consim_wanted "there is no \"$ENV{CXX}\". If you have another compiler, name it in the variable CXX")  # pip sets it
  else()
    find_program(consim_compiler NAMES c++ g++ clang++ NO_CACHE)
    set(consim_wanted "there is no C++ compiler")
  endif()
  if(NOT EXISTS "${consim_compiler}")
    consim_stop("consim needs g++ 16 or later, but ${consim_wanted}.")
  endif()
endif()

enable_language(CXX)
if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16) OR
   (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22))
  set(consim_compiler "${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}")
  # Otherwise, the next attempt in this build folder would keep that compiler.
  unset(CMAKE_CXX_COMPILER CACHE)
  file(REMOVE_RECURSE "${CMAKE_PLATFORM_INFO_DIR}")
  consim_stop("consim needs g++ 16 or later, but ${consim_compiler}. If you have a newer compiler, name it in the variable CXX.")
endif()
enable_language(C)
