#include "run/assembly/outer_layers.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "base/errors.h"
#include "base/joined.h"

namespace consim::run {
namespace {

using ParameterNames = std::vector<std::string>;

// The counted work gives the model itself a name that no parameter starts with.
ParameterNames matrices_in(const std::string& layer, const sim::ParameterLayout& layout) {
  ParameterNames own, of_model;
  for (const sim::ParameterBlock& block : layout.blocks) {
    if (block.shape.size() < 2) continue;
    const std::size_t dot = block.name.rfind('.');
    if (block.name.substr(0, dot) == layer) own.push_back(block.name);
    if (dot == std::string::npos) of_model.push_back(block.name);
  }
  const auto is_inside = [&](const auto& block) { return block.name.starts_with(layer + "."); };
  return own.empty() && std::ranges::none_of(layout.blocks, is_inside) ? of_model : own;
}

ParameterNames embeddings_of(const sim::Learner& learner) {
  ParameterNames names;
  for (const sim::OperatorWork& one : learner.work().operators)
    if (one.kind == "aten::embedding" || one.kind.ends_with("embedding_bag"))
      std::ranges::copy(matrices_in(one.layer, learner.layout()), std::back_inserter(names));
  return names;
}

ParameterNames output_layer_of(const sim::Learner& learner) {
  ParameterNames last;
  std::set<std::string> seen = {"input"};  // what precedes the first layer
  for (const sim::OperatorWork& one : learner.work().operators)
    if (one.multiplies_matrices && seen.insert(one.layer).second)
      if (ParameterNames names = matrices_in(one.layer, learner.layout()); !names.empty())
        last = std::move(names);
  return last;
}

}  // namespace

sim::Optimizer with_outer_layers(sim::Optimizer optimizer, const sim::Learner* learner) {
  auto* muon = std::get_if<sim::Muon>(&optimizer);
  if (muon == nullptr || muon->adamw_for || learner == nullptr) return optimizer;
  const ParameterNames output = output_layer_of(*learner);
  if (output.size() > 1)
    throw base::InputError(
        {.key = "optimizer.adamw_for",
         .what = fmt::format("Muon leaves the output layer to AdamW, but it could be any of {}",
                             base::joined(output, ", ")),
         .allowed = "expected the names of the embeddings and the output layer, or []"});
  muon->adamw_for = embeddings_of(*learner);
  std::ranges::copy(output, std::back_inserter(*muon->adamw_for));
  const auto is_hidden = [&](const sim::ParameterBlock& block) {
    return block.shape.size() >= 2 && std::ranges::count(*muon->adamw_for, block.name) == 0;
  };
  if (!muon->adamw_for->empty() && std::ranges::none_of(learner->layout().blocks, is_hidden))
    throw base::InputError(
        {.key = "optimizer.adamw_for",
         .what = "Muon leaves the embeddings and the output layer to AdamW, but the model has no "
                 "other matrix",
         .allowed = "expected [], so that Muon updates them, or the optimizer \"adamw\""});
  return optimizer;
}

sim::RuleConfig with_embeddings(sim::RuleConfig rule, const sim::Learner* learner) {
  auto* diloco = std::get_if<sim::DecoupledDiLoCo::Config>(&rule);
  if (diloco != nullptr && !diloco->plain_average_for && learner != nullptr)
    diloco->plain_average_for = embeddings_of(*learner);
  return rule;
}

}  // namespace consim::run
