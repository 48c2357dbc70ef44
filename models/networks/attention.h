// Multi-head attention and the Transformer layer. Source: vaswani2017attention
//
//   attention(x, s) = softmax(Q Kᵀ/√k + mask) V,   Q = x W_Q, K = s W_K, V = s W_V,
//
// computed in `heads` heads of dimension k = width/heads, followed by an output projection. A layer
// applies self-attention, then cross-attention if there is a source, then a feed-forward block with
// hidden size 4·width. Each sublayer f has a residual connection and a layer norm:
//
//   x + f(norm(x)) with pre-norm, and norm(x + f(x)) with post-norm
//
// Parameters have the names and order of torch.nn.TransformerDecoderLayer, and are initialized as
// in torch.nn.Transformer.
//
// Sequences in a mini-batch differ in length. Everything except attention itself runs on packed
// tokens, without padding, which reduces the time on Multi30k to 58 %.
#pragma once

#include <ATen/core/Tensor.h>
#include <torch/nn/modules/activation.h>
#include <torch/nn/modules/dropout.h>
#include <torch/nn/modules/linear.h>
#include <torch/nn/modules/normalization.h>

#include <functional>
#include <vector>

namespace consim::models {

/// Returns the N × T target sequences of a batch that is either N × T, or N × 2 × T with sources
/// first.
at::Tensor texts_of(const at::Tensor& tokens);

/// Positions of the R non-padding tokens in a batch of N sequences of up to T tokens.
///
///   const TokenPlaces places(tokens);                      // N × T
///   const at::Tensor rows = places.packed(embedded);       // R × width, R ≤ N·T
///   const at::Tensor all = places.padded(rows);            // N × T × width
class TokenPlaces {
 public:
  TokenPlaces() = default;
  /// Finds the non-padding positions of N × T tokens.
  explicit TokenPlaces(const at::Tensor& tokens);
  /// Describes a batch without padding.
  TokenPlaces(std::int64_t texts, std::int64_t length) : texts_(texts), length_(length) {}

  /// Removes the padding, which turns shape N × T × … into R × ….
  at::Tensor packed(const at::Tensor& padded) const;
  /// Restores the padding with zeros, which turns shape R × width into N × T × width.
  at::Tensor padded(const at::Tensor& rows) const;

 private:
  std::int64_t texts_ = 0, length_ = 0;
  at::Tensor places_;  // indices in 0 … N·T − 1; undefined if there is no padding
};

/// Packed hidden states, with one row per non-padding token.
struct TokenRows {
  at::Tensor rows;  ///< R × width
  TokenPlaces places;
};

struct AttentionOptions {
  std::int64_t width = 0;
  std::int64_t heads = 1;
  double dropout = 0;
};

/// Keys and values of S tokens, each of shape N × heads × S × width/heads.
struct KeysAndValues {
  at::Tensor keys, values;
  /// Appends the keys and values of later tokens.
  void append(const KeysAndValues& more);
};

struct AttentionImpl : torch::nn::Module {
  explicit AttentionImpl(const AttentionOptions& options);
  /// Returns one row per token of x. With N × T tokens in x and N × S in `source`, the additive
  /// mask must broadcast to N × heads × T × S.
  at::Tensor forward(const TokenRows& x, const TokenRows& source, const at::Tensor& mask);

  KeysAndValues keys_and_values(const TokenRows& source);
  /// Attends from one token per sequence (N × width) to the keys and values in `seen`.
  at::Tensor attend(const at::Tensor& x, const KeysAndValues& seen, const at::Tensor& mask);

  std::int64_t heads;
  at::Tensor in_proj_weight, in_proj_bias;
  torch::nn::Linear out_proj{nullptr};
  torch::nn::Dropout dropout{nullptr};

 private:
  // A range of the query, key and value projections. `project` returns one tensor of shape N ×
  // heads × length × width/heads for each.
  struct Matrices {
    std::int64_t first, parts;
  };
  std::vector<at::Tensor> project(const TokenRows& tokens, Matrices matrices);
  // Computes scaled dot-product attention and merges the heads into N × length × width.
  at::Tensor mix(const at::Tensor& queries, const KeysAndValues& seen, const at::Tensor& mask);
};
TORCH_MODULE(Attention);

struct TransformerLayerOptions {
  AttentionOptions attention;
  bool norm_first = true;
  bool has_source = false;
  std::function<at::Tensor(const at::Tensor&)> activation;
};

struct TransformerLayerImpl : torch::nn::Module {
  explicit TransformerLayerImpl(const TransformerLayerOptions& options);

  struct Source {
    TokenRows tokens;
    at::Tensor mask;
  };
  TokenRows forward(TokenRows x, const at::Tensor& mask, const Source& source = {});

  /// Key-value cache for incremental decoding.
  struct Cache {
    KeysAndValues text, source;
    at::Tensor source_mask;
  };
  Cache begin(const Source& source);
  /// Decodes one more token of each sequence (N × width) and extends the cache.
  at::Tensor next(const at::Tensor& x, Cache& cache);

  TransformerLayerOptions options;
  Attention self_attn{nullptr}, multihead_attn{nullptr};
  torch::nn::Linear linear1{nullptr}, linear2{nullptr};
  std::vector<torch::nn::LayerNorm> norms;
  torch::nn::Dropout dropout{nullptr};

 private:
  // Applies the sublayers, given functions that compute self-attention and cross-attention.
  template <class ToText, class ToSource>
  at::Tensor pass(at::Tensor rows, const ToText& to_text, const ToSource& to_source);
};
TORCH_MODULE(TransformerLayer);

/// Returns an additive mask: 0 where `seen` is true, and −∞ elsewhere.
at::Tensor mask_of(const at::Tensor& seen);
/// Returns an additive length × length mask that hides later tokens.
at::Tensor causal_mask(std::int64_t length, at::Device device);

}  // namespace consim::models
