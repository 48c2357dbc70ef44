#include "models/kernels/mlp_gradient.h"

#include <algorithm>
#include <cmath>

namespace consim::models {
namespace {

kernels::Factor matrix(const float* first, std::int64_t rows, std::int64_t columns) {
  return {first, rows, columns, columns};
}

// Returns the mean loss, and writes its gradient with respect to the logits z to d.
double differentiate_loss(const LabelledBatch& batch, std::int64_t outputs, const float* z,
                          float* d) {
  const auto samples = static_cast<double>(batch.classes.size());
  const double smoothing = batch.loss.label_smoothing,
               spread = smoothing / static_cast<double>(outputs);
  double loss = 0;
  for (const std::int64_t label : batch.classes) {
    const float largest = *std::max_element(z, z + outputs);
    double sum = 0;
    for (std::int64_t c = 0; c < outputs; ++c) sum += d[c] = std::exp(z[c] - largest);
    loss += std::log(sum);
    for (std::int64_t c = 0; c < outputs; ++c) {
      const double target = spread + (c == label ? 1 - smoothing : 0);
      loss -= target * (z[c] - largest);
      d[c] = static_cast<float>((d[c] / sum - target) / samples);
    }
    z += outputs;
    d += outputs;
  }
  return loss / samples;
}

}  // namespace

MlpGradient::MlpGradient(const std::vector<std::int64_t>& widths, kernels::Multiply multiply)
    : multiply_(multiply) {
  std::int64_t offset = 0;
  for (std::size_t l = 0; l + 1 < widths.size(); ++l) {
    layers_.push_back({widths[l], widths[l + 1], offset, offset + widths[l] * widths[l + 1]});
    offset = layers_.back().bias + widths[l + 1];
  }
}

double MlpGradient::operator()(const LabelledBatch& batch, const float* parameters,
                               float* gradient) {
  forward(batch, parameters);
  Layer& last = layers_.back();
  const double loss = differentiate_loss(batch, last.outputs, last.y.data(), last.d.data());
  backward(batch, parameters, gradient);
  return loss;
}

kernels::Factor MlpGradient::inputs_of(std::size_t layer, const LabelledBatch& batch) const {
  return matrix(layer == 0 ? batch.inputs.data() : layers_[layer - 1].y.data(),
                std::ssize(batch.classes), layers_[layer].inputs);
}

void MlpGradient::forward(const LabelledBatch& batch, const float* parameters) {
  for (std::size_t l = 0; l < layers_.size(); ++l) {
    auto& [inputs, outputs, weight, bias, y, d] = layers_[l];
    y.resize(batch.classes.size() * static_cast<std::size_t>(outputs));
    d.resize(y.size());
    multiply_(inputs_of(l, batch), matrix(parameters + weight, outputs, inputs).transposed(),
              parameters + bias, y.data());
    if (l + 1 < layers_.size())
      for (float& z : y) z = z < 0 ? 0 : z;
  }
}

void MlpGradient::backward(const LabelledBatch& batch, const float* parameters, float* gradient) {
  for (std::size_t l = layers_.size(); l-- > 0;) {
    const Layer& layer = layers_[l];
    const kernels::Factor h = inputs_of(l, batch),
                          d = matrix(layer.d.data(), h.rows, layer.outputs);
    multiply_(d.transposed(), h, nullptr, gradient + layer.weight);
    float* of_bias = gradient + layer.bias;
    std::fill_n(of_bias, d.columns, 0.0F);
    for (std::int64_t i = 0; i < d.rows; ++i)
      for (std::int64_t c = 0; c < d.columns; ++c) of_bias[c] += d.first[i * d.columns + c];
    if (l == 0) return;
    std::vector<float>& before = layers_[l - 1].d;
    multiply_(d, matrix(parameters + layer.weight, layer.outputs, layer.inputs), nullptr,
              before.data());
    std::transform(before.begin(), before.end(), h.first, before.begin(),
                   [](float grad, float value) { return value > 0 ? grad : 0; });
  }
}

}  // namespace consim::models
