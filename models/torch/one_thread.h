// Thread and allocator settings for workers. LibTorch and OpenBLAS run single-threaded, so that
// their thread pools don't compete with the simulator's.
#pragma once

namespace consim::models {

/// Limits OpenMP to one thread for the calling thread, and OpenBLAS, which has only a global
/// setting, for the whole process. Repeated calls are cheap.
void use_one_thread();

/// Returns the number of OpenBLAS threads, or 1 if another BLAS is linked.
int blas_threads();

/// Makes glibc keep freed memory instead of returning it to the system, for the whole process. Has
/// no effect with other C libraries. Every training step allocates and frees the same few
/// megabytes, and glibc's defaults make it pay for freshly zeroed pages, which slows a small
/// ResNet's step by a factor of 1.4. The process then holds its peak memory until it exits.
void keep_freed_memory();

}  // namespace consim::models
