// CONSIM_VECTOR_CLONES compiles a function both for AVX2 and for any x86-64 CPU; the version is
// selected at startup. CONSIM_WIDE_VECTOR_CLONES adds an AVX-512 version, which speeds up norms.
//
// Only the vector width differs. Fused multiply-add contraction is disabled for these sources, so
// all versions give bitwise identical results. ThreadSanitizer builds cannot start with cloned
// functions, so they get a single version.
#pragma once

#if defined(__x86_64__) && !defined(__SANITIZE_THREAD__)
#define CONSIM_VECTOR_CLONES [[gnu::target_clones("avx2", "default")]]
#define CONSIM_WIDE_VECTOR_CLONES [[gnu::target_clones("avx512f", "avx2", "default")]]
#else
#define CONSIM_VECTOR_CLONES
#define CONSIM_WIDE_VECTOR_CLONES
#endif
