#include "models/networks/attention.h"

#include <ATen/ops/zeros.h>
#include <torch/nn/init.h>

#include <cmath>
#include <limits>

#include "models/samples.h"
#include "models/torch/fast_product.h"

namespace consim::models {

namespace nn = torch::nn;

AttentionImpl::AttentionImpl(const AttentionOptions& options)
    : heads(options.heads),
      in_proj_weight(
          register_parameter("in_proj_weight", at::empty({3 * options.width, options.width}))),
      in_proj_bias(register_parameter("in_proj_bias", at::zeros(3 * options.width))),
      out_proj(register_module("out_proj", nn::Linear(options.width, options.width))),
      dropout(register_module("dropout", nn::Dropout(options.dropout))) {
  nn::init::xavier_uniform_(in_proj_weight);
  nn::init::xavier_uniform_(out_proj->weight);
  nn::init::zeros_(out_proj->bias);
}

std::vector<at::Tensor> AttentionImpl::project(const TokenRows& tokens, Matrices matrices) {
  const auto [first, parts] = matrices;
  const std::int64_t width = tokens.rows.size(1);
  const at::Tensor rows =
      fast_linear(tokens.rows, in_proj_weight.narrow(0, first * width, parts * width),
                  in_proj_bias.narrow(0, first * width, parts * width));
  return tokens.places.padded(rows)
      .unflatten(2, {parts, heads, width / heads})
      .permute({2, 0, 3, 1, 4})
      .unbind();
}

at::Tensor AttentionImpl::mix(const at::Tensor& queries, const KeysAndValues& seen,
                              const at::Tensor& mask) {
  const double scale = 1 / std::sqrt(static_cast<double>(queries.size(3)));
  at::Tensor scores = fast_matmul(queries * scale, seen.keys.transpose(2, 3));
  if (mask.defined()) scores = scores + mask;
  return fast_matmul(dropout(at::softmax(scores, 3)), seen.values).transpose(1, 2).flatten(2);
}

at::Tensor AttentionImpl::forward(const TokenRows& x, const TokenRows& source,
                                  const at::Tensor& mask) {
  const bool is_same = source.rows.is_same(x.rows);
  const std::vector<at::Tensor> own = project(x, {0, is_same ? 3 : 1});
  const KeysAndValues seen = is_same ? KeysAndValues{own[1], own[2]} : keys_and_values(source);
  return fast_linear(out_proj, x.places.packed(mix(own[0], seen, mask)));
}

KeysAndValues AttentionImpl::keys_and_values(const TokenRows& source) {
  const std::vector<at::Tensor> parts = project(source, {1, 2});
  return {parts[0], parts[1]};
}

at::Tensor AttentionImpl::attend(const at::Tensor& x, const KeysAndValues& seen,
                                 const at::Tensor& mask) {
  const at::Tensor queries = project({x, TokenPlaces(x.size(0), 1)}, {0, 1}).front();
  return fast_linear(out_proj, mix(queries, seen, mask).squeeze(1));
}

void KeysAndValues::append(const KeysAndValues& more) {
  keys = keys.defined() ? at::cat({keys, more.keys}, 2) : more.keys;
  values = values.defined() ? at::cat({values, more.values}, 2) : more.values;
}

TransformerLayerImpl::TransformerLayerImpl(const TransformerLayerOptions& layer) : options(layer) {
  const std::int64_t width = layer.attention.width;
  self_attn = register_module("self_attn", Attention(layer.attention));
  if (layer.has_source)
    multihead_attn = register_module("multihead_attn", Attention(layer.attention));
  linear1 = register_module("linear1", nn::Linear(width, 4 * width));
  linear2 = register_module("linear2", nn::Linear(4 * width, width));
  for (const nn::Linear& linear : {linear1, linear2}) nn::init::xavier_uniform_(linear->weight);
  for (const char* name : {"norm1", "norm2", "norm3"})
    if (layer.has_source || std::string(name) != "norm3")
      norms.push_back(register_module(name, nn::LayerNorm(nn::LayerNormOptions({width}))));
  dropout = register_module("dropout", nn::Dropout(layer.attention.dropout));
}

template <class ToText, class ToSource>
at::Tensor TransformerLayerImpl::pass(at::Tensor rows, const ToText& to_text,
                                      const ToSource& to_source) {
  auto norm = norms.begin();
  const auto add = [&](const auto& step) {
    rows = options.norm_first ? rows + dropout(step((*norm)(rows)))
                              : (*norm)(rows + dropout(step(rows)));
    ++norm;
  };
  add(to_text);
  if (options.has_source) add(to_source);
  add([&](const at::Tensor& y) {
    return fast_linear(linear2, dropout(options.activation(fast_linear(linear1, y))));
  });
  return rows;
}

TokenRows TransformerLayerImpl::forward(TokenRows x, const at::Tensor& mask, const Source& source) {
  const auto tokens = [&](const at::Tensor& rows) { return TokenRows{rows, x.places}; };
  x.rows = pass(
      x.rows, [&](const at::Tensor& y) { return self_attn(tokens(y), tokens(y), mask); },
      [&](const at::Tensor& y) { return multihead_attn(tokens(y), source.tokens, source.mask); });
  return x;
}

TransformerLayerImpl::Cache TransformerLayerImpl::begin(const Source& source) {
  return {{}, multihead_attn->keys_and_values(source.tokens), source.mask};
}

at::Tensor TransformerLayerImpl::next(const at::Tensor& x, Cache& cache) {
  return pass(
      x,
      [&](const at::Tensor& y) {
        cache.text.append(self_attn->keys_and_values({y, TokenPlaces(y.size(0), 1)}));
        return self_attn->attend(y, cache.text, {});
      },
      [&](const at::Tensor& y) {
        return multihead_attn->attend(y, cache.source, cache.source_mask);
      });
}

at::Tensor mask_of(const at::Tensor& seen) {
  return at::zeros(seen.sizes(), seen.device())
      .masked_fill_(~seen, -std::numeric_limits<float>::infinity());
}

at::Tensor causal_mask(std::int64_t length, at::Device device) {
  const auto options = at::TensorOptions(at::kBool).device(device);
  return mask_of(at::ones({length, length}, options).tril());
}

at::Tensor texts_of(const at::Tensor& tokens) {
  return tokens.dim() == 3 ? tokens.select(1, 1) : tokens;
}

TokenPlaces::TokenPlaces(const at::Tensor& tokens)
    : texts_(tokens.size(0)), length_(tokens.size(1)) {
  const at::Tensor places = (tokens != kPadding).flatten().nonzero().squeeze(1);
  if (places.size(0) < tokens.numel()) places_ = places;
}

at::Tensor TokenPlaces::packed(const at::Tensor& padded) const {
  const at::Tensor all = padded.flatten(0, 1);
  return places_.defined() ? all.index_select(0, places_) : all;
}

at::Tensor TokenPlaces::padded(const at::Tensor& rows) const {
  const std::int64_t width = rows.size(1);
  const at::Tensor all =
      places_.defined()
          ? at::zeros({texts_ * length_, width}, rows.options()).index_copy(0, places_, rows)
          : rows;
  return all.view({texts_, length_, width});
}

}  // namespace consim::models
