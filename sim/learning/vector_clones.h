// Marks a function to be compiled for AVX2 and for any machine; the machine decides at start.
// CONSIM_WIDE_VECTOR_CLONES adds a version for AVX-512. The loops of norms are faster with it.
//
// Only the width differs: contraction of a·b + c is off for these sources, so all give the same
// bits. The thread sanitizer can't start a program with such functions, and gets one version.
#pragma once

#if defined(__x86_64__) && !defined(__SANITIZE_THREAD__)
#define CONSIM_VECTOR_CLONES [[gnu::target_clones("avx2", "default")]]
#define CONSIM_WIDE_VECTOR_CLONES [[gnu::target_clones("avx512f", "avx2", "default")]]
#else
#define CONSIM_VECTOR_CLONES
#define CONSIM_WIDE_VECTOR_CLONES
#endif
