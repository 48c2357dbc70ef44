#include "models/torch/one_thread.h"

#include <ATen/Parallel.h>
#include <dlfcn.h>

#include <cstdlib>  // defines __GLIBC__ where it is

#ifdef __GLIBC__
#include <malloc.h>
#endif

namespace consim::models {

// OpenBLAS is only one possible provider of libblas.so.3, so its functions are looked up at run
// time.
int blas_threads() {
  using Get = int (*)();
  const auto get = reinterpret_cast<Get>(dlsym(RTLD_DEFAULT, "openblas_get_num_threads"));
  return get != nullptr ? get() : 1;
}

void use_one_thread() {
  at::set_num_threads(1);
  if (blas_threads() == 1) return;
  using Set = void (*)(int);
  if (const auto set = reinterpret_cast<Set>(dlsym(RTLD_DEFAULT, "openblas_set_num_threads")))
    set(1);
}

void keep_freed_memory() {
#ifdef __GLIBC__
  constexpr int kGibibyte = 1 << 30;
  mallopt(M_MMAP_THRESHOLD, kGibibyte);
  mallopt(M_TRIM_THRESHOLD, kGibibyte);
#endif
}

}  // namespace consim::models
