// Small convolutional networks.
//
// lenet     LeNet-5 with ReLU and max pooling: 5 × 5 convolutions with 6 and 16 channels, and
// linear
//           layers of 120 and 84 units. Images smaller than 32 × 32 are zero-padded by 2 pixels.
//           61,706 parameters for 28 × 28 grayscale images in 10 classes, 62,006 for CIFAR-10.
//           Source: lecun1998gradient
// gn_lenet  5 × 5 convolutions with 32, 32 and 64 channels, each with group norm (2 groups), 3 × 3
//           max pooling and ReLU; one linear layer. Common in studies of non-IID data; 85,354
//           parameters for CIFAR-10. Source: hsieh2020noniid
#pragma once

#include "base/description/tagged.h"
#include "models/networks/norm.h"
#include "models/samples.h"

namespace consim::models {

struct Model;

struct Lenet {
  bool operator==(const Lenet&) const = default;
  static description::Part<Lenet> part() { return {"lenet", "LeNet-5 with ReLU and max pooling"}; }
  std::string unfit(const DataShape& data) const { return needs_images(data, 12); }
};

struct GnLenet {
  bool operator==(const GnLenet&) const = default;
  static description::Part<GnLenet> part() {
    return {"gn_lenet", "three convolutions with group norm"};
  }
  std::string unfit(const DataShape& data) const { return needs_images(data, 15); }
};

Model make_model(const Lenet& config, const DataShape& data);
Model make_model(const GnLenet& config, const DataShape& data);

// VGG-11 for small images: eight 3 × 3 convolutions with w, 2w, 4w, 4w, 8w, 8w, 8w, 8w channels,
// each followed by normalization and ReLU, five max-pooling layers, and one linear layer.
//
// The paper uses `width` w = 64. That gives 9,228,362 parameters for CIFAR-10 with batch norm,
// rather than 129 million, because the two layers of 4096 units are omitted. Convolution weights
// are drawn from N(0, 2/fan_in). Source: simonyan2015very

struct Vgg11 {
  int width = 64;  ///< channels of the first convolution
  Norm norm = Norm::kBatch;
  bool operator==(const Vgg11&) const = default;

  static description::Part<Vgg11> part() {
    using namespace description;
    Fields<Vgg11> keys;
    keys.add(&Vgg11::width, integer<int>(1, 1024),
             {.name = "width", .doc = "number of channels in the first convolution or stage"})
        .add(&Vgg11::norm, norm_format(),
             {.name = "norm", .doc = "normalization after each convolution"});
    return {"vgg11", "VGG-11: eight convolutions and one linear layer", keys};
  }
  std::string unfit(const DataShape& data) const { return needs_images(data, 32); }
};

Model make_model(const Vgg11& config, const DataShape& data);

}  // namespace consim::models
