# CPU kernels. They need no LibTorch, so both the native build and the Python package use them.
# In a unity build, the loops must be defined before fused_norm.cpp uses them, since they have several versions.
add_library(consim_plain_loops OBJECT norm_loops.cpp pool_loops.cpp fused_norm.cpp mlp_gradient.cpp)
consim_compile_settings(consim_plain_loops)
target_include_directories(consim_plain_loops PRIVATE "${PROJECT_SOURCE_DIR}")
target_compile_options(consim_plain_loops PRIVATE -ffp-contract=off)
target_sources(consim_models PRIVATE $<TARGET_OBJECTS:consim_plain_loops>)

# Compiles convolutions and products once per instruction set. The variant is selected at run time.
function(consim_add_kernels name)
  add_library(consim_kernels_${name} OBJECT convolution.h patches.cpp product.cpp
    product.h vectors.h winograd.cpp)
  consim_compile_settings(consim_kernels_${name})
  target_include_directories(consim_kernels_${name} PRIVATE "${PROJECT_SOURCE_DIR}")
  # These flags let the compiler drop terms with a factor of 0.
  target_compile_options(consim_kernels_${name} PRIVATE -fno-signed-zeros -ffinite-math-only ${ARGN})
  target_sources(consim_models PRIVATE $<TARGET_OBJECTS:consim_kernels_${name}>)
endfunction()
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  # The flags choose the namespace (vectors.h), and a user's -march=native may switch AVX-512 on.
  consim_add_kernels(avx2 -mavx2 -mfma -mno-avx512f)
  consim_add_kernels(avx512 -mavx512f -mavx2 -mfma)
endif()
