// Residual networks. Source: he2016deep
//
// A 3 × 3 convolution with w channels is followed by stages of blocks with w, 2w, 4w, … channels,
// global average pooling, and one linear layer. Every stage but the first halves the resolution. A
// basic block is
//
//   relu(norm(conv(relu(norm(conv(x))))) + shortcut(x)),
//
// where the shortcut is the identity or, if the shape changes, a strided 1 × 1 convolution with
// normalization. resnet50, 101 and 152 use bottleneck blocks with 1 × 1, 3 × 3 and 1 × 1
// convolutions, the last of which expands the channels fourfold.
//
// name                    blocks per stage       width w
// resnet8, 14, 20, 26, …  m, m, m; depth 6m + 2  16, as for CIFAR-10 (not 50 and 152)
// resnet18                2, 2, 2, 2             64, as for ImageNet
// resnet34, resnet50      3, 4, 6, 3             64
// resnet101               3, 4, 23, 3            64
// resnet152               3, 8, 36, 3            64
//
// Images of at least 128 × 128 pixels get torchvision's stem: a 7 × 7 convolution and 3 × 3 max
// pooling, each with stride 2.
//
// Parameter counts: resnet20 has 272,474 for CIFAR-10, and 2.6 million with width 48 and 1000
// classes; resnet18 has 11,173,962. For 224 × 224 images and 1000 classes, resnet50 has 25,557,032,
// as in torchvision.
//
// Convolution weights are drawn from N(0, 2/fan_in) (he2015delving). Without normalization, each
// block's last convolution is initialized to zero, so that activations don't grow with depth.
// EvoNorm includes an activation, so it replaces all ReLUs.
#pragma once

#include <optional>
#include <vector>

#include "base/description/tagged.h"
#include "models/networks/norm.h"
#include "models/samples.h"

namespace consim::models {

struct Model;

struct Resnet {
  int depth = 8;
  int width = 16;  ///< channels of the first stage
  Norm norm = Norm::kBatch;
  bool operator==(const Resnet&) const = default;

  /// Returns the number of blocks in each stage, or an empty list if there is no ResNet of this
  /// depth.
  static std::vector<int> stages(int depth) {
    constexpr int kDeepest = 1202;
    if (depth == 18) return {2, 2, 2, 2};
    if (depth == 34 || depth == 50) return {3, 4, 6, 3};
    if (depth == 101) return {3, 4, 23, 3};
    if (depth == 152) return {3, 8, 36, 3};
    if (depth < 8 || depth > kDeepest || depth % 6 != 2) return {};
    return std::vector<int>(3, (depth - 2) / 6);
  }

  /// Whether the model uses bottleneck blocks.
  bool has_bottlenecks() const { return depth == 50 || depth == 101 || depth == 152; }

  static description::Part<Resnet> part() {
    using namespace description;
    Fields<Resnet> keys;
    keys.add(&Resnet::width, integer<int>(1, 1024),
             {.name = "width", .doc = "number of channels in the first convolution or stage"})
        .add(&Resnet::norm, norm_format(),
             {.name = "norm", .doc = "normalization after each convolution"});
    const auto of_depth = [](int depth) -> std::optional<Resnet> {
      if (stages(depth).empty()) return std::nullopt;
      return Resnet{.depth = depth, .width = stages(depth).size() == 4 ? 64 : 16};
    };
    return {.name = "resnet",
            .doc =
                "ResNet of this depth; images of at least 128 × 128 pixels first pass through an "
                "ImageNet stem, which downsamples them by a factor of 4",
            .keys = keys,
            .numbered = {.usual = {20, 8, 32, 56, 110, 18, 34, 50, 101, 152},
                         .note = " (or another depth 6m + 2)",
                         .make = of_depth,
                         .number = &Resnet::depth}};
  }
  std::string unfit(const DataShape& data) const { return needs_images(data, 4); }
};

Model make_model(const Resnet& config, const DataShape& data);

}  // namespace consim::models
