// The encoder-decoder Transformer for translation. Source: vaswani2017attention
//
//   source ─ embedding + position ─ encoder layers ─┐
//   target ─ embedding + position ─ decoder layers ─┴─ next-token logits
//
// Source, target and output share one embedding matrix E (press2017using): the input for token t at
// position p is √width · E_t plus a sinusoidal encoding of p, and the logits are x Eᵀ. A target
// token attends to the preceding target tokens and to the whole source. The layers are defined in
// attention.h. With pre-norm, encoder and decoder each end with a layer norm.
//
// The paper's base model has width 512, 6 layers and 8 heads. With a vocabulary of size V, there
// are V·width + layers·(28·width² + 32·width) parameters, plus 4·width with pre-norm.
//
// Evaluation uses greedy decoding.
#pragma once

#include <cstdint>

#include "base/description/tagged.h"
#include "models/samples.h"

namespace consim::models {

// Hyperparameters shared by all Transformer models.

struct TransformerSize {
  std::int64_t width = 0;  ///< embedding dimension (d_model)
  int layers = 0;
  int heads = 0;
  double dropout = 0;
  bool operator==(const TransformerSize&) const = default;

  /// Returns the scenario keys for a model with a member `size`.
  template <class Network>
  static description::Fields<Network> keys() {
    using namespace description;
    Fields<TransformerSize> fields;
    fields
        .add(&TransformerSize::width, integer<std::int64_t>(2, 65'536),
             {.name = "width", .doc = "embedding dimension (d_model)"})
        .add(&TransformerSize::layers, integer<int>(1, 1000),
             {.name = "layers",
              .doc = "number of layers; `transformer` has this many in both its encoder and its "
                     "decoder"})
        .add(&TransformerSize::heads, integer<int>(1, 65'536),
             {.name = "heads", .doc = "number of attention heads; must divide `width`"})
        .add(&TransformerSize::dropout, number({.least = 0, .below = 1}),
             {.name = "dropout", .doc = "dropout probability"})
        .check([](TransformerSize& size, const Given& given) {
          return size.width % size.heads == 0 ||
                 given.refuse("heads",
                              std::to_string(size.heads) + " doesn't divide width " +
                                  std::to_string(size.width),
                              "expected a divisor of the width");
        });
    return fields.inside<Network>([](auto& network) -> auto& { return network.size; });
  }
};

struct Model;

/// Placement of the layer norms: pre-norm or post-norm.
enum class NormPlace : std::uint8_t { kFirst, kLast };

struct Transformer {
  TransformerSize size = {.width = 256, .layers = 6, .heads = 8, .dropout = 0.1};
  NormPlace norm = NormPlace::kFirst;
  bool operator==(const Transformer&) const = default;

  static description::Part<Transformer> part() {
    using namespace description;
    Fields<Transformer> keys = TransformerSize::keys<Transformer>();
    keys.add(&Transformer::norm,
             choice<NormPlace>({{"first", NormPlace::kFirst}, {"last", NormPlace::kLast}}),
             {.name = "norm",
              .doc = "apply layer norm before each sublayer (pre-norm) or after it (post-norm)"});
    return {"transformer", "encoder-decoder Transformer for translation", keys};
  }
  std::string unfit(const DataShape& data) const {
    return data.text && data.input.size() == 2 ? "" : "needs sentences with translations";
  }
};

Model make_model(const Transformer& config, const DataShape& data);

// A decoder-only language model like GPT-2. Source: radford2019language
//
//   token + position ─ layers ─ norm ─ next-token logits
//
// The layers are those of attention.h, with pre-norm and GELU. Token and position embeddings are
// learned, and the logits x Eᵀ reuse the token embedding E. Weights are drawn from N(0, 0.02²),
// except for each sublayer's output projection, which uses N(0, 0.02²/(2·layers)).
//
// GPT-2 small: width 768, 12 layers, 12 heads, 50,257 tokens, a context of 1024.

struct Gpt {
  TransformerSize size = {.width = 128, .layers = 4, .heads = 4, .dropout = 0.1};
  bool operator==(const Gpt&) const = default;

  static description::Part<Gpt> part() {
    return {"gpt", "a small GPT-style language model", TransformerSize::keys<Gpt>()};
  }
  std::string unfit(const DataShape& data) const {
    return data.text && data.input.size() == 1 ? "" : "needs a text without translations";
  }
};

Model make_model(const Gpt& config, const DataShape& data);

}  // namespace consim::models
