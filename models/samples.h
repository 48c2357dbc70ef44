// Training and test data in memory.
//
// A sample is an input of fixed shape and a target, which is a class label or a vector of floats.
// Samples are stored contiguously in row-major order, and all nodes of a run share one copy.
//
//   images            channels × height × width bytes, normalized when a batch is assembled
//   other arrays      floats of any shape, used unchanged
//   text              L tokens, or 2 × L for a sentence and its translation. Shorter sequences
//                     are padded. The targets are the next tokens of the sequence.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/hash.h"

namespace consim::models {

using Shape = std::vector<std::int64_t>;
using Bytes = std::vector<std::uint8_t>;
using Floats = std::vector<float>;
using Classes = std::vector<std::int32_t>;
using Token = std::uint16_t;
using Tokens = std::vector<Token>;

/// Special tokens.
inline constexpr Token kPadding = 0, kUnknown = 1, kBegin = 2, kEnd = 3;

/// Returns the number of elements in an array of this shape.
std::int64_t count_of(const Shape& shape);

struct ImageShape {
  std::int64_t channels = 1;
  std::int64_t height = 0;
  std::int64_t width = 0;

  std::int64_t pixels() const { return channels * height * width; }
};

/// Input and output shapes that a model is built for. For a sequence of T tokens, the model sees
/// the first T − 1 and predicts the next token at each position.
struct DataShape {
  Shape input;               ///< shape of one sample; text has up to input.back() tokens
  std::int64_t outputs = 0;  ///< number of outputs, such as one logit per class or token
  bool text = false;         ///< whether the inputs are tokens

  /// Whether inputs have the shape channels × height × width, with any element type.
  bool is_image() const { return input.size() == 3 && !text; }
  /// Returns the image shape. Requires is_image().
  ImageShape image() const {
    CONSIM_ASSERT(is_image(), input.size());
    return {input[0], input[1], input[2]};
  }
};

/// Returns "" if the data are images with height and width of at least `smallest_side`, and
/// otherwise a message that states this requirement.
std::string needs_images(const DataShape& data, std::int64_t smallest_side);

/// Marks that the targets are the next tokens of the input sequence.
struct NextTokens {};

struct Samples {
  Shape shape;  ///< shape of one input
  std::variant<Bytes, Floats, Tokens> inputs;
  /// One class label per sample, or the concatenated regression targets, or NextTokens for text.
  std::variant<Classes, Floats, NextTokens> targets;

  std::int64_t size() const;
  /// Whether inputs are channels × height × width bytes. Only such inputs can be augmented.
  bool has_images() const { return shape.size() == 3 && std::holds_alternative<Bytes>(inputs); }
  bool has_text() const { return std::holds_alternative<Tokens>(inputs); }
  /// Returns the input of one sample. Requires inputs with element type T.
  template <class T>
  std::span<const T> input(std::int64_t sample) const {
    const auto width = static_cast<std::size_t>(count_of(shape));
    return std::span(std::get<std::vector<T>>(inputs))
        .subspan(static_cast<std::size_t>(sample) * width, width);
  }
  /// Returns the class labels. Requires classification targets.
  const Classes& classes() const { return std::get<Classes>(targets); }
};

/// Adds the shape, inputs and targets of the samples to a hash.
void add_to(base::Hash64& hash, const Samples& samples);

/// Mean and standard deviation of one channel over a dataset, on the scale 0 … 255.
struct ChannelStatistics {
  double mean = 0;
  double deviation = 1;  ///< 1 for a constant channel
};

/// Computes per-channel statistics from exact integer sums, so the sample order doesn't matter.
/// Byte inputs that aren't images count as one channel; for floats and text the result is empty.
/// O(bytes). Requires at least one sample.
std::vector<ChannelStatistics> channel_statistics(const Samples& samples);

struct Dataset {
  std::int64_t outputs = 0;  ///< number of classes, regression outputs, or vocabulary size
  Samples train;
  Samples test;
  std::vector<ChannelStatistics> statistics = {};  ///< over all training samples that were read
  std::vector<std::string> pieces = {};            ///< vocabulary: the text of each token

  bool has_classes() const { return std::holds_alternative<Classes>(train.targets); }
  DataShape shape() const;
};

}  // namespace consim::models
