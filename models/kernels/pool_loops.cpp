#include "models/kernels/pool_loops.h"

#include <algorithm>

#include "sim/learning/operations/vector_clones.h"

namespace consim::models {
namespace {

using Floats = float __attribute__((vector_size(4 * kPoolLanes), aligned(4), may_alias));
using Places = std::int32_t __attribute__((vector_size(4 * kPoolLanes), aligned(4), may_alias));

// Calls each(index of the window's first element) for all windows of one image, in output order.
template <class Each>
[[gnu::always_inline]] inline void for_each_window(const Pool& pool, const Each& each) {
  const auto [x, size, stride] = pool;
  for (std::int64_t top = 0; top + size <= x.height; top += stride)
    for (std::int64_t left = 0; left + size <= x.width; left += stride)
      for (std::int64_t c = 0; c < x.channels; c += kPoolLanes)
        each((top * x.width + left) * x.channels + c);
}

// Calls each(offset from the window's first element) for all pixels of a window, row by row.
template <class Each>
[[gnu::always_inline]] inline void for_each_pixel(const Pool& pool, const Each& each) {
  for (std::int64_t i = 0; i < pool.size; ++i)
    for (std::int64_t j = 0; j < pool.size; ++j)
      each(static_cast<std::int32_t>((i * pool.x.width + j) * pool.x.channels));
}

}  // namespace

CONSIM_VECTOR_CLONES
void max_pool_forward(const Pool& given, const float* x, float* y, std::int32_t* places) {
  const Pool pool = given;  // a local copy, which the outputs can't alias
  const auto [count, height, width, channels] = pool.x;
  for (std::int64_t image = 0; image < count; ++image, x += height * width * channels)
    for_each_window(pool, [&](std::int64_t first) __attribute__((always_inline)) {
      Floats largest = *reinterpret_cast<const Floats*>(x + first);
      Places place{};
      for_each_pixel(pool, [&](std::int32_t distance) __attribute__((always_inline)) {
        const Floats next = *reinterpret_cast<const Floats*>(x + first + distance);
        const Places wins = (next > largest) | (next != next);  // NaN wins, as in LibTorch
        largest = wins ? next : largest;
        place = wins ? distance : place;
      });
      *reinterpret_cast<Floats*>(y) = largest;
      *reinterpret_cast<Places*>(places) = place;
      y += kPoolLanes;
      places += kPoolLanes;
    });
}

void max_pool_backward(const Pool& pool, const float* dy, const std::int32_t* places, float* dx) {
  const std::int64_t size = pool.x.height * pool.x.width * pool.x.channels;
  for (std::int64_t image = 0; image < pool.x.count; ++image, dx += size) {
    std::fill_n(dx, size, 0.0F);
    for_each_window(pool, [&](std::int64_t first) {
      for (int lane = 0; lane < kPoolLanes; ++lane) dx[first + lane + *places++] += *dy++;
    });
  }
}

}  // namespace consim::models
