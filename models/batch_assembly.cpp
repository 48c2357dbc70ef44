#include "models/batch_assembly.h"

#include <algorithm>
#include <cstdlib>
#include <ranges>

#include "base/random.h"
#include "sim/learning/operations/vector_clones.h"

namespace consim::models {
namespace {

struct Window {
  int down;
  int right;
  bool mirrored;
};

Window draw_window(base::RandomStream& random, const Augmentation& augmentation) {
  Window window{0, 0, false};
  if (augmentation.padding > 0) {
    const auto places = 2 * static_cast<std::uint64_t>(augmentation.padding) + 1;
    window.down = static_cast<int>(random.below(places)) - augmentation.padding;
    window.right = static_cast<int>(random.below(places)) - augmentation.padding;
  }
  if (augmentation.mirror) window.mirrored = (random() & 1u) != 0;
  return window;
}

class Cutter {
 public:
  Cutter(std::int64_t height, std::int64_t width)
      : height_(height), width_(width), copy_(static_cast<std::size_t>(height * width)) {}

  std::size_t plane() const { return copy_.size(); }

  void cut(Window window, float black, std::span<float> plane) {
    std::copy(plane.begin(), plane.end(), copy_.begin());
    std::ranges::fill(plane, black);
    // The window shows these columns of the image.
    const std::int64_t first = std::max(0, window.right);
    const std::int64_t count = width_ - std::abs(window.right);
    for (std::int64_t y = 0; y < height_ && count > 0; ++y) {
      const std::int64_t row = y + window.down, x = first - window.right;
      if (row < 0 || row >= height_) continue;
      const float* from = &copy_[pixel(row, first)];
      if (window.mirrored)
        std::reverse_copy(from, from + count, &plane[pixel(y, width_ - x - count)]);
      else
        std::copy_n(from, count, &plane[pixel(y, x)]);
    }
  }

 private:
  std::size_t pixel(std::int64_t y, std::int64_t x) const {
    return static_cast<std::size_t>(y * width_ + x);
  }

  std::int64_t height_;
  std::int64_t width_;
  std::vector<float> copy_;
};

// Copies the selected samples to `out`.
template <class T, class Out>
void gather(const std::vector<T>& all, std::span<const std::int64_t> indices, std::span<Out> out) {
  const std::size_t width = out.size() / indices.size();
  auto next = out.begin();
  for (const std::int64_t index : indices) {
    const auto row = std::span(all).subspan(static_cast<std::size_t>(index) * width, width);
    next = std::ranges::copy(row, next).out;
  }
}

// Returns the sample's token sequences without padding: the source, if any, and then the target.
std::vector<std::span<const Token>> parts_of(const Samples& samples, std::int64_t sample) {
  std::vector<std::span<const Token>> parts;
  const std::span<const Token> all = samples.input<Token>(sample);
  const auto length = static_cast<std::size_t>(samples.shape.back());
  for (std::size_t at = 0; at < all.size(); at += length) {
    const auto part = all.subspan(at, length);
    const auto end = std::ranges::find(part, kPadding);
    parts.push_back(part.first(static_cast<std::size_t>(end - part.begin())));
  }
  return parts;
}

CONSIM_VECTOR_CLONES
void scale_bytes(std::span<const std::uint8_t> in, float factor, float offset, float* out) {
  for (const std::uint8_t byte : in) *out++ = static_cast<float>(byte) * factor + offset;
}

}  // namespace

BatchAssembler::BatchAssembler(const Samples& samples,
                               std::span<const ChannelStatistics> statistics)
    : samples_(samples) {
  CONSIM_ASSERT(std::holds_alternative<Bytes>(samples.inputs) != statistics.empty(),
                statistics.size());
  for (const ChannelStatistics& channel : statistics)
    scales_.push_back({static_cast<float>(1 / channel.deviation),
                       static_cast<float>(-channel.mean / channel.deviation)});
}

void BatchAssembler::inputs(std::span<const std::int64_t> indices, std::span<float> out) const {
  const auto size = static_cast<std::size_t>(count_of(samples_.shape));
  CONSIM_ASSERT(out.size() == indices.size() * size, out.size());
  if (const auto* floats = std::get_if<Floats>(&samples_.inputs))
    return gather(*floats, indices, out);
  const std::size_t plane = size / scales_.size();
  float* next = out.data();
  for (const std::int64_t index : indices) {
    CONSIM_ASSERT(index >= 0 && index < samples_.size(), index);
    const std::uint8_t* in = samples_.input<std::uint8_t>(index).data();
    for (const Scale scale : scales_) {
      scale_bytes({in, plane}, scale.factor, scale.offset, next);
      in += plane;
      next += plane;
    }
  }
}

void BatchAssembler::targets(std::span<const std::int64_t> indices,
                             std::span<std::int64_t> out) const {
  CONSIM_ASSERT(out.size() == indices.size(), out.size());
  gather(samples_.classes(), indices, out);
}

void BatchAssembler::targets(std::span<const std::int64_t> indices, std::span<float> out) const {
  if (const auto* numbers = std::get_if<Floats>(&samples_.targets))
    return gather(*numbers, indices, out);
  std::ranges::fill(out, 0.0f);
  const std::size_t width = out.size() / indices.size();
  for (std::size_t k = 0; k < indices.size(); ++k) {
    const std::int32_t label = samples_.classes()[static_cast<std::size_t>(indices[k])];
    out[k * width + static_cast<std::size_t>(label)] = 1;
  }
}

TextBatch BatchAssembler::texts(std::span<const std::int64_t> indices) const {
  TextBatch batch;
  for (const std::int64_t index : indices)
    for (const auto part : parts_of(samples_, index))
      batch.length = std::max(batch.length, std::ssize(part) - 1);
  const std::size_t padded = indices.size() * static_cast<std::size_t>(batch.length);
  batch.inputs.reserve(padded);
  batch.targets.reserve(padded);
  const auto append = [&](std::span<const Token> tokens) {
    const std::size_t end = batch.inputs.size() + static_cast<std::size_t>(batch.length);
    batch.inputs.insert(batch.inputs.end(), tokens.begin(), tokens.end());
    batch.inputs.resize(end, kPadding);
  };
  for (const std::int64_t index : indices) {
    const auto all = parts_of(samples_, index);
    const std::span<const Token> text = all.back();
    if (all.size() > 1) append(all.front().subspan(1));
    append(text.first(text.size() - 1));
    batch.targets.insert(batch.targets.end(), text.begin() + 1, text.end());
  }
  return batch;
}

void BatchAssembler::augment(const Augmentation& augmentation, std::uint64_t seed,
                             sim::BatchPlace place, std::span<float> pixels) const {
  ImageBatch images{pixels, DataShape{samples_.shape}.image(), {}};
  for (const Scale scale : scales_) images.black.push_back(scale.offset);
  models::augment(augmentation, seed, place, images);
}

void augment(const Augmentation& augmentation, std::uint64_t seed, sim::BatchPlace place,
             const ImageBatch& images) {
  base::RandomStream random(
      seed, base::Purpose::kAugmentation,
      {static_cast<std::uint64_t>(place.node), static_cast<std::uint64_t>(place.step)});
  Cutter cutter(images.shape.height, images.shape.width);
  for (std::size_t at = 0; at < images.pixels.size();) {
    const Window window = draw_window(random, augmentation);
    for (const float black : images.black) {
      cutter.cut(window, black, images.pixels.subspan(at, cutter.plane()));
      at += cutter.plane();
    }
  }
}

}  // namespace consim::models
