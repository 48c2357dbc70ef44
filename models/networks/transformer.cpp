#include "models/networks/transformer.h"

#include <torch/nn/init.h>
#include <torch/nn/modules/embedding.h>

#include <cmath>

#include "models/networks/attention.h"
#include "models/torch/fast_product.h"
#include "models/torch/model.h"

namespace consim::models {

namespace {

namespace nn = torch::nn;

// Returns sinusoidal position encodings: for position p, columns 2i and 2i + 1 are the sine and
// cosine of p/10000^(2i/width).
at::Tensor sinusoidal_positions(std::int64_t positions, std::int64_t width) {
  const at::Tensor columns = at::arange(width, at::kDouble);
  const at::Tensor odd = columns.remainder(2);
  const at::Tensor frequencies =
      at::exp((odd - columns) * std::log(1e4) / static_cast<double>(width));
  const at::Tensor angles = at::outer(at::arange(positions, at::kDouble), frequencies);
  return at::where(odd.to(at::kBool), angles.cos(), angles.sin()).to(at::kFloat);
}

struct Stack : nn::Module {
  Stack(const Transformer& config, bool has_source) {
    const TransformerSize& size = config.size;
    const TransformerLayerOptions options{
        .attention = {.width = size.width, .heads = size.heads, .dropout = size.dropout},
        .norm_first = config.norm == NormPlace::kFirst,
        .has_source = has_source,
        .activation = [](const at::Tensor& x) { return x.relu(); }};
    for (int i = 0; i < size.layers; ++i)
      layers.push_back(register_module("layer" + std::to_string(i + 1), TransformerLayer(options)));
    if (options.norm_first)
      norm = register_module("norm", nn::LayerNorm(nn::LayerNormOptions({size.width})));
  }

  TokenRows forward(TokenRows x, const at::Tensor& mask,
                    const TransformerLayerImpl::Source& source = {}) {
    for (TransformerLayer& layer : layers) x = layer(x, mask, source);
    if (!norm.is_empty()) x.rows = norm(x.rows);
    return x;
  }

  std::vector<TransformerLayerImpl::Cache> begin(const TransformerLayerImpl::Source& source) {
    std::vector<TransformerLayerImpl::Cache> caches;
    for (TransformerLayer& layer : layers) caches.push_back(layer->begin(source));
    return caches;
  }
  at::Tensor next(at::Tensor x, std::vector<TransformerLayerImpl::Cache>& caches) {
    for (std::size_t i = 0; i < layers.size(); ++i) x = layers[i]->next(x, caches[i]);
    return norm.is_empty() ? x : norm(x);
  }

  std::vector<TransformerLayer> layers;
  nn::LayerNorm norm{nullptr};
};

struct TransformerNetwork : nn::Module {
  TransformerNetwork(const Transformer& config, const DataShape& data)
      : embedding(register_module("embedding", nn::Embedding(data.outputs, config.size.width))),
        encoder(register_module("encoder", std::make_shared<Stack>(config, false))),
        decoder(register_module("decoder", std::make_shared<Stack>(config, true))),
        dropout(register_module("dropout", nn::Dropout(config.size.dropout))),
        positions(sinusoidal_positions(data.input.back() + 1, config.size.width)) {
    nn::init::normal_(embedding->weight, 0, 1 / std::sqrt(static_cast<double>(config.size.width)));
  }

  // Takes N × 2 × T tokens, with sources first and targets second.
  at::Tensor forward(const at::Tensor& pairs) {
    return logits(decode(pairs.select(1, 1), encode(pairs.select(1, 0))).rows);
  }

  TransformerLayerImpl::Source encode(const at::Tensor& tokens) {
    const at::Tensor mask = mask_of(tokens != kPadding).unsqueeze(1).unsqueeze(1);
    return {encoder->forward(embed(tokens), mask), mask};
  }

  TokenRows decode(const at::Tensor& tokens, const TransformerLayerImpl::Source& source) {
    return decoder->forward(embed(tokens), causal_mask(tokens.size(1), tokens.device()), source);
  }

  TokenRows embed(const at::Tensor& tokens) {
    const TokenPlaces places(tokens);
    const at::Tensor added =
        positions.narrow(0, 0, tokens.size(1)).expand({tokens.size(0), -1, -1});
    return {dropout(embedded(places.packed(tokens)) + places.packed(added)), places};
  }

  at::Tensor logits(const at::Tensor& rows) { return fast_linear(rows, embedding->weight); }

  // Decodes greedily with a key-value cache. Finished sentences keep decoding until all have
  // finished; tokens after kEnd are ignored.
  at::Tensor translate(const at::Tensor& sources, const sim::IsStopped& is_stopped) {
    std::vector<TransformerLayerImpl::Cache> caches = decoder->begin(encode(sources));
    std::vector<at::Tensor> text = {at::full({sources.size(0)}, kBegin, sources.options())};
    at::Tensor has_ended = text.front() == kEnd;
    while (std::ssize(text) < positions.size(0) && !has_ended.all().item<bool>() && !is_stopped()) {
      const at::Tensor x = embedded(text.back()) + positions[std::ssize(text) - 1];
      text.push_back(
          logits(decoder->next(x, caches)).narrow(1, 1, embedding->weight.size(0) - 1).argmax(1) +
          1);
      has_ended = has_ended | (text.back() == kEnd);
    }
    text.erase(text.begin());
    return text.empty() ? sources.new_empty({sources.size(0), 0}) : at::stack(text, 1);
  }

  at::Tensor embedded(const at::Tensor& tokens) {
    return embedding(tokens) * std::sqrt(static_cast<double>(positions.size(1)));
  }

  nn::Embedding embedding;
  std::shared_ptr<Stack> encoder, decoder;
  nn::Dropout dropout;
  at::Tensor positions;
};

}  // namespace

Model make_model(const Transformer& config, const DataShape& data) {
  const auto network = std::make_shared<TransformerNetwork>(config, data);
  Model model = model_of(network);
  model.move_to = [network](at::Device device) {
    network->to(device);
    network->positions = network->positions.to(device);
  };
  model.translate = [network](const at::Tensor& sources, const sim::IsStopped& is_stopped) {
    return network->translate(sources, is_stopped);
  };
  return model;
}

namespace {

namespace nn = torch::nn;

struct GptNetwork : nn::Module {
  GptNetwork(const Gpt& config, const DataShape& data)
      : tokens(register_module("tokens", nn::Embedding(data.outputs, config.size.width))),
        positions(
            register_module("positions", nn::Embedding(data.input.back(), config.size.width))),
        dropout(register_module("dropout", nn::Dropout(config.size.dropout))) {
    const TransformerSize& size = config.size;
    const TransformerLayerOptions options{
        .attention = {.width = size.width, .heads = size.heads, .dropout = size.dropout},
        .norm_first = true,
        .has_source = false,
        .activation = [](const at::Tensor& x) { return at::gelu(x); }};
    for (int i = 0; i < size.layers; ++i)
      layers.push_back(register_module("layer" + std::to_string(i + 1), TransformerLayer(options)));
    norm = register_module("norm", nn::LayerNorm(nn::LayerNormOptions({size.width})));
    draw_weights();
  }

  void draw_weights() {
    constexpr double kDeviation = 0.02;
    const double last = kDeviation / std::sqrt(2.0 * static_cast<double>(layers.size()));
    for (const auto& weight : {tokens->weight, positions->weight})
      nn::init::normal_(weight, 0, kDeviation);
    for (const TransformerLayer& layer : layers) {
      nn::init::normal_(layer->self_attn->in_proj_weight, 0, kDeviation);
      nn::init::normal_(layer->linear1->weight, 0, kDeviation);
      nn::init::normal_(layer->self_attn->out_proj->weight, 0, last);
      nn::init::normal_(layer->linear2->weight, 0, last);
      for (const nn::Linear& linear : {layer->linear1, layer->linear2})
        nn::init::zeros_(linear->bias);
    }
  }

  at::Tensor forward(const at::Tensor& text) {
    const std::int64_t length = text.size(1);
    const at::Tensor mask = causal_mask(length, text.device());
    const TokenPlaces places(text);
    const at::Tensor embedded = tokens(text) + positions->weight.narrow(0, 0, length);
    TokenRows x{dropout(places.packed(embedded)), places};
    for (TransformerLayer& layer : layers) x = layer(x, mask);
    return fast_linear(norm(x.rows), tokens->weight);
  }

  nn::Embedding tokens, positions;
  nn::Dropout dropout;
  std::vector<TransformerLayer> layers;
  nn::LayerNorm norm{nullptr};
};

}  // namespace

Model make_model(const Gpt& config, const DataShape& data) {
  return model_of(std::make_shared<GptNetwork>(config, data));
}

}  // namespace consim::models
