// Stands in for the CUDA runtime, the driver and NVML, with host memory as device memory. Like the
// real ones, it fails in a fork of a process that has used it. PRETEND_GPUS is the number of GPUs.
// With PRETEND_OLD_DRIVER, only NVML finds them. The first PRETEND_OLD_GPUS have compute capability 3.0.
// `pretend_contexts` has a bit for each GPU with a context.
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
static __thread int current;
static int owner;
int pretend_contexts;
static int installed(void) { return atoi(getenv("PRETEND_GPUS")); }
static int gpus(void) { char* list = getenv("CUDA_VISIBLE_DEVICES"); int n = 0;
  if (!list) return installed();
  while (*list >= '0' && *list <= '9' && strtol(list, &list, 10) < installed()) { ++n; list += *list == ','; }
  return n; }
static void use_context(void) { __sync_fetch_and_or(&pretend_contexts, 1 << current); }
static int forked(void) { if (!owner) owner = getpid(); return owner == getpid() ? 0 : 3; }
int cudaGetDeviceCount(int* n) { *n = gpus(); return getenv("PRETEND_OLD_DRIVER") ? 35 : forked(); }
int cudaGetDevice(int* d) { *d = current; return forked(); }
int cudaSetDevice(int d) { if (d < 0 || d >= gpus()) return 101; current = d; use_context(); return forked(); }
struct properties { char name[256], ids[24]; unsigned mask; size_t memory, shared; int registers, warp; size_t pitch;
  int threads, block[3], grid[3]; size_t constant; int major, minor; size_t alignment[2]; int processors; };
int cudaGetDeviceProperties(struct properties* p, int d) {
  *p = (struct properties){.name = "pretend GPU", .memory = 16ul << 30, .shared = 49152, .warp = 32, .threads = 1024,
                           .major = d < atoi(getenv("PRETEND_OLD_GPUS") ?: "0") ? 3 : 8, .processors = 108};
  return d < gpus() ? 0 : 101; }
int cudaMalloc(void** p, size_t n) { use_context(); return posix_memalign(p, 512, n) ? 2 : forked(); }
static char *pinned, *pinned_end;
int cudaHostAlloc(void** p, size_t n) { use_context(); if (!pinned) pinned = pinned_end = aligned_alloc(512, 1 << 30);
  *p = __sync_fetch_and_add(&pinned_end, (n + 511) / 512 * 512); return forked(); }
int cudaFree(void* p) { free(p); return 0; }
int cudaFreeHost(void* p) { return 0; }
int cudaMemGetInfo(size_t* unused, size_t* total) { use_context(); *unused = 15ul << 30; *total = 16ul << 30; return 0; }
int cudaMemcpy(void* to, void* from, size_t n) { memmove(to, from, n); return 0; }
int cudaMemcpyAsync(void* to, void* from, size_t n) { return cudaMemcpy(to, from, n); }
int cudaMemsetAsync(void* to, int value, size_t n) { memset(to, value, n); return 0; }
int cudaPointerGetAttributes(int* kind, char* p) { *kind = pinned <= p && p < pinned_end; return 0; }
int cudaDriverGetVersion(int* v) { *v = 13020; return 0; }
int cudaDeviceGetAttribute(int* v) { *v = 0; return 0; }
int cudaDeviceCanAccessPeer(int* v) { *v = 0; return 0; }
int cudaDeviceGetStreamPriorityRange(int* low, int* high) { *low = 0; *high = -3; return 0; }
int cudaStreamCreateWithPriority(void** s) { use_context(); *s = malloc(8); return 0; }
int cudaStreamGetPriority(void* s, int* v) { *v = 0; return 0; }
int cudaStreamIsCapturing(void* s, int* v) { *v = 0; return 0; }
int cudaStreamGetCaptureInfo(void* s, int* v) { *v = 0; return 0; }
int cudaEventCreateWithFlags(void** e) { use_context(); *e = calloc(1, 8); return 0; }
int cudaEventRecord(double* e) { struct timespec t; clock_gettime(CLOCK_MONOTONIC, &t);
  *e = t.tv_sec * 1e3 + t.tv_nsec / 1e6; return 0; }
int cudaEventRecordWithFlags(double* e) { return cudaEventRecord(e); }
int cudaEventElapsedTime(float* ms, double* a, double* b) { *ms = *b - *a; return 0; }
int cuDevicePrimaryCtxGetState(int d, unsigned* flags, int* active) { *flags = 0; *active = pretend_contexts >> d & 1; return 0; }
int cuCtxGetCurrent(void** c) { *c = &owner; return 0; }
int nvmlDeviceGetCount_v2(int* n) { *n = installed(); return 0; }
int __cudaLaunchKernel(void) { abort(); }
int cudaLaunchKernel(void) { abort(); }
#define OK(name) int name(void) { return 0; }
OK(cudaGetLastError) OK(cudaPeekAtLastError) OK(cudaDeviceSynchronize) OK(cudaStreamSynchronize) OK(cudaStreamQuery)
OK(cudaStreamWaitEvent) OK(cudaEventQuery) OK(cudaEventSynchronize) OK(cudaEventDestroy) OK(nvmlInit) OK(nvmlInit_v2)
OK(cudaThreadExchangeStreamCaptureMode) OK(cuInit) OK(__cudaPushCallConfiguration) OK(__cudaPopCallConfiguration)
