#include "models/kernels/vectors.h"

namespace consim::models::kernels::CONSIM_INSTRUCTIONS {
namespace {

constexpr int kPoints = 6;  // α
constexpr std::int64_t kAllPoints = kPoints * kPoints;
constexpr std::int64_t kTiles = 48;  // tiles per block
constexpr int kPanels = kMaxPanels > 1 ? 2 : 1;
constexpr std::int64_t kOutputs = kPanels * kGroup;  // output channels per block

// A transform matrix with one row per interpolation point.
template <int Terms>
struct Matrix {
  static constexpr int kTerms = Terms;
  float numbers[kPoints][Terms];
};

// The finite interpolation points, chosen for small rounding errors. The sixth point is ∞.
constexpr int kFinite = kPoints - 1;
constexpr double kPlaces[kFinite] = {0, 0.625, -0.625, 1.5, -1.5};

// Builds A or G. Row i has the powers 1, tᵢ, tᵢ², … of point i. In G they are divided by Π (tᵢ −
// tⱼ) over the other finite points.
template <int Terms>
constexpr Matrix<Terms> values(bool is_divided) {
  Matrix<Terms> result{};
  for (int i = 0; i < kFinite; ++i) {
    double power = 1;
    for (int j = 0; is_divided && j < kFinite; ++j)
      if (j != i) power /= kPlaces[i] - kPlaces[j];
    for (int k = 0; k < Terms; ++k, power *= kPlaces[i])
      result.numbers[i][k] = static_cast<float>(power);
  }
  result.numbers[kFinite][Terms - 1] = 1;
  return result;
}

// Builds Bᵀ. Row i has the coefficients of Π (t − tⱼ) over all finite points except the i-th.
constexpr Matrix<kPoints> products() {
  Matrix<kPoints> result{};
  for (int i = 0; i < kPoints; ++i) {
    double terms[kPoints] = {1};
    for (int j = 0; j < kFinite; ++j)
      for (int k = kFinite; j != i && k >= 0; --k)
        terms[k] = (k > 0 ? terms[k - 1] : 0) - kPlaces[j] * terms[k];
    for (int k = 0; k < kPoints; ++k) result.numbers[i][k] = static_cast<float>(terms[k]);
  }
  return result;
}

template <int Size>
constexpr int kTile = kPoints + 1 - Size;  // m
template <int Size>
constexpr auto kG = values<Size>(true);
template <int Size>
constexpr auto kA = values<kTile<Size>>(false);
constexpr auto kBt = products();

// y = M x. The rows of the points t and −t differ only in the signs of their odd terms.
template <const auto& M>
struct ToPoints {
  static constexpr int kFrom = M.kTerms, kTo = kPoints;
  [[gnu::always_inline]] static void apply(const Vector* x, Vector* y) {
    Vector sums[kPoints][2] = {};  // of even and of odd terms
#pragma GCC unroll 36
    for (int n = 0; n < kPoints * kFrom; ++n) {
      const int i = n / kFrom, k = n % kFrom;
      sums[i][k % 2] += M.numbers[i][k] * x[k];
    }
#pragma GCC unroll 6
    for (int i = 0; i < kPoints; ++i)
      y[i] = i == 2 || i == 4 ? sums[i - 1][0] - sums[i - 1][1] : sums[i][0] + sums[i][1];
  }
};

// y = Mᵀ x, with the same saving.
template <const auto& M>
struct FromPoints {
  static constexpr int kFrom = kPoints, kTo = M.kTerms;
  [[gnu::always_inline]] static void apply(const Vector* x, Vector* y) {
#pragma GCC unroll 6
    for (int k = 0; k < kTo; ++k)
      y[k] = M.numbers[0][k] * x[0] + M.numbers[5][k] * x[5] +
             M.numbers[1][k] * (k % 2 == 0 ? x[1] + x[2] : x[1] - x[2]) +
             M.numbers[3][k] * (k % 2 == 0 ? x[3] + x[4] : x[3] - x[4]);
  }
};

// Applies the transform to the columns of a tile and then to its rows, for kGroup channels.
template <class Map, class From, class To>
[[gnu::always_inline]] inline void on_both_sides(const From x, const To y) {
  Vector half[kVectors][Map::kFrom][Map::kTo];
#pragma GCC unroll 1
  for (int j = 0; j < Map::kFrom; ++j)
    for (int v = 0; v < kVectors; ++v) {
      Vector column[Map::kFrom];
#pragma GCC unroll 6
      for (int i = 0; i < Map::kFrom; ++i)
        column[i] = x.has(i, j) ? at(x(i, j) + v * kLanes) : Vector{};
      Map::apply(column, half[v][j]);
    }
#pragma GCC unroll 1
  for (int i = 0; i < Map::kTo; ++i)
    for (int v = 0; v < kVectors; ++v) {
      Vector row[Map::kFrom], result[Map::kTo];
#pragma GCC unroll 6
      for (int j = 0; j < Map::kFrom; ++j) row[j] = half[v][j][i];
      Map::apply(row, result);
#pragma GCC unroll 6
      for (int j = 0; j < Map::kTo; ++j)
        if (y.has(i, j)) at(y(i, j) + v * kLanes) = result[j];
    }
}

// A square tile whose entries are groups of kGroup channels, `step` elements apart.
struct Square {
  float* first;
  std::int64_t columns, step;
  static bool has(int, int) { return true; }
  float* operator()(int i, int j) const { return first + (i * columns + j) * step; }
};

// A square tile of pixels, clipped to its image.
template <class Number>
class Pixels {
 public:
  Pixels(const BatchShape& images, Number* numbers, const Place& place)
      : numbers_(numbers),
        first_(place.index(images)),
        down_(images.width * images.channels),
        across_(images.channels),
        rows_(inside(place.top, images.height)),
        columns_(inside(place.left, images.width)) {}

  bool has(int i, int j) const { return (columns_ >> j & 1) != 0 && (rows_ >> i & 1) != 0; }
  Number* operator()(int i, int j) const { return numbers_ + (first_ + i * down_ + j * across_); }

  /// Prefetches the `tile` × `tile` pixels below this square into the L2 cache, for a later row of
  /// tiles. They may be out of bounds, since a prefetch is only a hint.
  [[gnu::always_inline]] void prefetch_below(int tile) const {
    for (int i = kPoints; i < kPoints + tile; ++i)
      for (int j = 0; j < tile; ++j) __builtin_prefetch((*this)(i, j), /*write*/ 0, /*locality*/ 2);
  }

 private:
  // Bit i says whether 0 ≤ first + i < size.
  static int inside(std::int64_t first, std::int64_t size) {
    return (1 << smaller(size - first, kPoints)) - (1 << -smaller(first, 0));
  }

  Number* numbers_;
  std::int64_t first_, down_, across_;
  int rows_, columns_;
};

// Transformed values, with one panel per point. A gap between panels avoids cache conflicts.
struct Values {
  float* numbers;
  std::int64_t rows;

  std::int64_t step() const { return (rows + 1) * kGroup; }
  std::int64_t size() const { return kAllPoints * step(); }
  float* at_point(std::int64_t point) const { return numbers + point * step(); }
  Panel<float> panels(std::int64_t point, std::int64_t row = 0) const {
    return {at_point(point) + row * kGroup, kGroup, size()};
  }
  Square of(std::int64_t row) const { return {numbers + row * kGroup, kPoints, step()}; }
  /// Returns the values that start c channels later. Channel groups are consecutive in memory.
  Values group(std::int64_t c) const { return {numbers + c / kGroup * size(), rows}; }
};

// The steps of a convolution from x to y, for kTiles tiles of y at a time.
template <int Size>
class Pass {
 public:
  /// With `is_reversed`, the filters are rotated by 180°, and K and C are swapped.
  Pass(const Layer& layer, bool is_reversed, float* memory)
      : layer_(layer), is_reversed_(is_reversed), memory_(memory) {}

  void read_filters() const {
    for_each_filter_group([&](std::int64_t k, std::int64_t c, float* taps) {
      for_each_tap(k, c, [&](int tap, std::int64_t index) { taps[tap] = layer_.filters[index]; });
      on_both_sides<ToPoints<kG<Size>>>(Square{taps, Size, kGroup}, filters(k).of(c));
    });
  }

  /// Transforms the next block of input tiles. Returns false if there are none left.
  bool read_tiles(const float* x) {
    for (count_ = 0; count_ < kTiles && next_.image < layer_.y.count; ++count_) {
      const Place in_x{next_.image, next_.top - layer_.padding, next_.left - layer_.padding};
      for (std::int64_t c = 0; c < layer_.x.channels; c += kGroup) {
        const Pixels pixels(layer_.x, x + c, in_x);
        pixels.prefetch_below(kTile<Size>);
        on_both_sides<ToPoints<kBt>>(pixels, of_x(c).of(count_));
      }
      places_[count_] = next_;
      next_.advance(layer_.y, kTile<Size>);
    }
    return count_ > 0;
  }

  void write_tiles(float* y) const {
    for (std::int64_t k = 0; k < layer_.y.channels; k += kOutputs) {
      multiply_with_filters(k);
      for_each_output(k, y, [](const Square& values, const Pixels<float>& pixels) {
        on_both_sides<FromPoints<kA<Size>>>(values, pixels);
      });
    }
  }

  // The gradient of ⟨y, weights⟩ with respect to the filters is a sum over all tiles.

  void clear_gradient() const {
    clear(gradient(0).numbers, gradient(layer_.y.channels).numbers - gradient(0).numbers);
  }

  void add_to_gradient(const float* weights) const {
    for (std::int64_t k = 0; k < layer_.y.channels; k += kOutputs) {
      for_each_output(k, weights, [](const Square& values, const Pixels<const float>& pixels) {
        on_both_sides<ToPoints<kA<Size>>>(pixels, values);
      });
      add_products(k);
    }
  }

  void write_gradient(float* out) const {
    for_each_filter_group([&](std::int64_t k, std::int64_t c, float* taps) {
      on_both_sides<FromPoints<kG<Size>>>(gradient(k).of(c), Square{taps, Size, kGroup});
      for_each_tap(k, c, [&](int tap, std::int64_t index) { out[index] = taps[tap]; });
    });
  }

 private:
  static constexpr int kTaps = Size * Size;

  // Transformed outputs and inputs, with one row per tile. of_y holds kOutputs channels; of_x(c)
  // starts at channel c.
  Values of_y() const { return {memory_, kTiles}; }
  Values of_x(std::int64_t c) const { return of_y().group(kOutputs + c); }
  // Returns the transformed filters for the group of output channels that starts at k.
  Values filters(std::int64_t k) const {
    return Values{of_x(layer_.x.channels).numbers, layer_.x.channels}.group(k);
  }
  Values gradient(std::int64_t k) const { return filters(layer_.y.channels + k); }

  Factor tiles(std::int64_t c, std::int64_t point) const {
    return {of_x(c).at_point(point), count_, kGroup, kGroup};
  }

  std::int64_t outputs_from(std::int64_t k) const {
    return smaller(kOutputs, layer_.y.channels - k);
  }

  // Calls each(values, pixels) for every tile and every channel group of the output block at k.
  template <class Number, class Each>
  [[gnu::always_inline]] void for_each_output(std::int64_t k, Number* y, const Each& each) const {
    for (std::int64_t tile = 0; tile < count_; ++tile)
      for (std::int64_t c = 0; c < outputs_from(k); c += kGroup) {
        const Pixels pixels(layer_.y, y + k + c, places_[tile]);
        pixels.prefetch_below(kTile<Size>);
        each(of_y().group(c).of(tile), pixels);
      }
  }

  // These two functions aren't inlined, so that their loops can use all registers.
  [[gnu::noinline]] void multiply_with_filters(std::int64_t k) const {
    for (std::int64_t point = 0; point < kAllPoints; ++point)
      multiply<24, kPanels>({.left = {tiles(0, point), layer_.x.channels / kGroup, of_y().size()},
                             .right = filters(k).panels(point),
                             .out = of_y().panels(point)},
                            outputs_from(k));
  }

  [[gnu::noinline]] void add_products(std::int64_t k) const {
    for (std::int64_t point = 0; point < kAllPoints; ++point)
      for (std::int64_t c = 0; c < layer_.x.channels; c += kGroup) {
        const Panel<float> sums = gradient(k).panels(point, c);
        multiply<8, kPanels>({.left = {tiles(c, point).transposed()},
                              .right = of_y().panels(point),
                              .out = sums,
                              .added = sums},
                             outputs_from(k));
      }
  }

  template <class Each>
  void for_each_filter_group(const Each& each) const {
    float taps[kTaps * kGroup];
    for (std::int64_t k = 0; k < layer_.y.channels; k += kGroup)
      for (std::int64_t c = 0; c < layer_.x.channels; ++c) each(k, c, taps);
  }

  // Calls each(index in r × r × kGroup, index in the layer's filters).
  template <class Each>
  void for_each_tap(std::int64_t k, std::int64_t c, const Each& each) const {
    for (int member = 0; member < kGroup; ++member, ++k)
      for (int i = 0; i < kTaps; ++i)
        each(i * int{kGroup} + member, is_reversed_
                                           ? (c * layer_.y.channels + k + 1) * kTaps - 1 - i
                                           : (k * layer_.x.channels + c) * kTaps + i);
  }

  Layer layer_;
  bool is_reversed_;
  float* memory_;
  Place places_[kTiles], next_;
  std::int64_t count_ = 0;
};

// Returns the number of scratch floats for a forward or backward Pass.
std::int64_t memory_of_pass(const Layer& layer) {
  const std::int64_t inputs = layer.x.channels, outputs = layer.y.channels;
  return kAllPoints * ((kTiles + 3) * (inputs + outputs + kOutputs) + 2 * inputs * outputs);
}

template <int Size>
void convolve(const Layer& layer, const float* x, float* y, float* memory) {
  Pass<Size> pass(layer, /*is_reversed=*/false, memory);
  pass.read_filters();
  while (pass.read_tiles(x)) pass.write_tiles(y);
}

// dx is the reversed convolution of dy. Since ⟨y, dy⟩ = ⟨dx, x⟩, the filters' gradient comes from
// that convolution too, so dy is transformed once for both.
template <int Size>
void differentiate(const Layer& layer, const float* x, const Gradients& d, float* memory) {
  Pass<Size> pass({layer.y, layer.x, Size, 1, Size - 1 - layer.padding, layer.filters},
                  /*is_reversed=*/true, memory);
  pass.read_filters();
  pass.clear_gradient();
  while (pass.read_tiles(d.y)) {
    if (d.x != nullptr) pass.write_tiles(d.x);
    if (d.filters != nullptr) pass.add_to_gradient(x);
  }
  if (d.filters != nullptr) pass.write_gradient(d.filters);
}

}  // namespace

const Convolution kWinograd = {
    memory_of_pass,
    [](const Layer& layer, const float* x, float* y, float* memory) {
      (layer.size == 3 ? convolve<3> : convolve<5>)(layer, x, y, memory);
    },
    [](const Layer& layer, const float* x, const Gradients& d, float* memory) {
      (layer.size == 3 ? differentiate<3> : differentiate<5>)(layer, x, d, memory);
    }};

}  // namespace consim::models::kernels::CONSIM_INSTRUCTIONS
