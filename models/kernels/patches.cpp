// Convolution as an implicit im2col. P has a row per pixel of y, and F a column per output channel:
//
//   y = P F,     dF = Pᵀ dy,     dP = dy Fᵀ
//
// A row of P is a patch of x: r lines of r × C contiguous elements each. P is therefore never
// materialized. For one line of y, it consists of r strided blocks of the zero-padded image.
#include "models/kernels/vectors.h"

namespace consim::models::kernels::CONSIM_INSTRUCTIONS {
namespace {

std::int64_t in_whole_groups(std::int64_t count) { return (count + kGroup - 1) / kGroup * kGroup; }

// Sizes and strides, in elements.
struct Sizes {
  explicit Sizes(const Layer& layer)
      : line(layer.size * layer.x.channels),
        terms(layer.size * line),
        to_next_patch(layer.stride * layer.x.channels),
        padded_line((layer.x.width + 2 * layer.padding) * layer.x.channels),
        padded((layer.x.height + 2 * layer.padding) * padded_line + kGroup),
        filters(layer.size * in_whole_groups(line) * layer.y.channels) {}

  std::int64_t line, terms, to_next_patch;  ///< patch geometry
  std::int64_t padded_line, padded;         ///< padded image, with slack for one vector
  std::int64_t filters;                     ///< space for the filters in any packing
};

// Calls each(index in the layer's filters, line of the patch, offset in that line, output channel).
template <class Each>
void for_each_weight(const Layer& layer, const Each& each) {
  std::int64_t index = 0;
  for (std::int64_t k = 0; k < layer.y.channels; ++k)
    for (std::int64_t c = 0; c < layer.x.channels; ++c)
      for (std::int64_t i = 0; i < layer.size; ++i)
        for (std::int64_t j = 0; j < layer.size; ++j) each(index++, i, j * layer.x.channels + c, k);
}

// Calls each(index in x, index in the padded image, length) for each line of an image.
template <class Each>
void for_each_line(const Layer& layer, std::int64_t image, const Each& each) {
  const std::int64_t length = layer.x.width * layer.x.channels, step = Sizes(layer).padded_line;
  for (std::int64_t top = 0; top < layer.x.height; ++top)
    each(Place{image, top}.index(layer.x),
         (top + layer.padding) * step + layer.padding * layer.x.channels, length);
}

// Returns the zero-padded image. Requires that the border in `memory` is already zero.
const float* padded(const Layer& layer, const float* x, std::int64_t image, float* memory) {
  if (layer.padding == 0) return x + Place{image}.index(layer.x);
  for_each_line(layer, image, [=](std::int64_t from, std::int64_t to, std::int64_t count) {
    copy(x + from, count, memory + to);
  });
  return memory;
}

// These two functions aren't inlined, so that their loops can use all registers. The assignments
// change no value; they tell the compiler which step is 1.
[[gnu::noinline]] void multiply_lines(const Product& product, std::int64_t columns) {
  Product p = product;
  p.left.first.step = 1;
  multiply<8, 4>(p, columns);
}
[[gnu::noinline]] void multiply_transposed(const Product& product, std::int64_t columns) {
  Product p = product;
  p.left.first.row_step = 1;
  multiply<12, 2>(p, columns);
}

void convolve_patches(const Layer& layer, const float* x, float* y, float* memory) {
  const Sizes n(layer);
  for_each_weight(layer, [&](std::int64_t index, std::int64_t i, std::int64_t j, std::int64_t k) {
    memory[in_panels(i * n.line + j, k, n.terms)] = layer.filters[index];
  });
  clear(memory + n.filters, n.padded);
  for (std::int64_t image = 0; image < layer.y.count; ++image) {
    const float* pixels = padded(layer, x, image, memory + n.filters);
    for (std::int64_t top = 0; top < layer.y.height; ++top) {
      const Factor first{pixels + top * layer.stride * n.padded_line, layer.y.width, n.line,
                         n.to_next_patch};
      multiply_lines({.left = {first, layer.size, n.padded_line},
                      .right = {memory, kGroup, n.terms * kGroup},
                      .out = {y + Place{image, top}.index(layer.y), layer.y.channels}},
                     layer.y.channels);
    }
  }
}

void gradient_of_filters(const Layer& layer, const float* x, const Gradients& d, float* memory) {
  const Sizes n(layer);
  const std::int64_t outputs = layer.y.channels, down = layer.stride * n.padded_line;
  const std::int64_t band = 64 / layer.y.width + 1;  // lines of dy that fit into the L1 cache
  clear(memory, n.filters + n.padded);
  for (std::int64_t image = 0; image < layer.y.count; ++image) {
    const float* pixels = padded(layer, x, image, memory + n.filters);
    for (std::int64_t top = 0; top < layer.y.height; top += band)
      for (std::int64_t i = 0; i < layer.size; ++i) {
        const Factor first{pixels + top * down + i * n.padded_line, layer.y.width, n.line,
                           n.to_next_patch};
        float* sums = memory + i * n.line * outputs;
        multiply_transposed(
            {.left = {first.transposed(), smaller(band, layer.y.height - top), down},
             .right = {d.y + Place{image, top}.index(layer.y), outputs},
             .out = {sums, outputs},
             .added = {sums, outputs}},
            outputs);
      }
  }
  for_each_weight(layer, [&](std::int64_t index, std::int64_t i, std::int64_t j, std::int64_t k) {
    d.filters[index] = memory[(i * n.line + j) * outputs + k];
  });
}

void gradient_of_x(const Layer& layer, const Gradients& d, float* memory) {
  const Sizes n(layer);
  const std::int64_t outputs = layer.y.channels, columns = in_whole_groups(n.line);
  clear(memory, n.filters);
  for_each_weight(layer, [&](std::int64_t index, std::int64_t i, std::int64_t j, std::int64_t k) {
    memory[in_panels(k, i * columns + j, outputs)] = layer.filters[index];
  });
  float* pixels = memory + n.filters;
  for (std::int64_t image = 0; image < layer.y.count; ++image) {
    clear(pixels, n.padded);
    for (std::int64_t i = 0; i < layer.size; ++i)
      for (std::int64_t top = 0; top < layer.y.height; ++top) {
        const Factor dy{d.y + Place{image, top}.index(layer.y), layer.y.width, outputs, outputs};
        float* lines = pixels + (top * layer.stride + i) * n.padded_line;
        multiply_lines({.left = {dy},
                        .right = {memory + i * columns * outputs, kGroup, outputs * kGroup},
                        .out = {lines, n.to_next_patch},
                        .added = {lines, n.to_next_patch}},
                       columns);
      }
    for_each_line(layer, image, [=](std::int64_t to, std::int64_t from, std::int64_t count) {
      copy(pixels + from, count, d.x + to);
    });
  }
}

}  // namespace

const Convolution kPatches = {
    [](const Layer& layer) { return Sizes(layer).filters + Sizes(layer).padded; }, convolve_patches,
    [](const Layer& layer, const float* x, const Gradients& d, float* memory) {
      if (d.filters != nullptr) gradient_of_filters(layer, x, d, memory);
      if (d.x != nullptr) gradient_of_x(layer, d, memory);
    }};

}  // namespace consim::models::kernels::CONSIM_INSTRUCTIONS
