// Adapts a Python subclass of consim.Rule (python/consim/rule.py) to the engine's Rule interface.
//
//   auto rule = std::make_shared<PythonRule>(instances);    // python/consim/_resume/rule_state.py
//   scenario.algorithm.rule = sim::GivenRule::Config{rule->name(), rule};
#pragma once

#include <nanobind/nanobind.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "python/engine/callback.h"
#include "python/engine/rule_bindings.h"
#include "scenarios/config/scenario.h"
#include "sim/algorithms/any_rule.h"

namespace consim::python {

namespace nb = nanobind;

struct ScheduledExchanges;

class PythonRule final : public sim::AnyRule {
 public:
  /// Each phase gets its own copy of the rule from `instances`. Requires the GIL.
  explicit PythonRule(nb::object instances);

  std::string name() const override { return name_; }
  std::string doc() const override { return ""; }
  std::vector<description::KeyDoc> keys() const override { return {}; }
  bool has_fixed_exchanges() const override { return fixed_exchanges_; }
  std::unique_ptr<const sim::Rule> make(sim::Variables& variables) const override;
  std::shared_ptr<const sim::AnyRule> scheduled(
      std::uint32_t begin, std::uint32_t end,
      const std::function<sim::RuleStep(std::uint32_t)>& step) const override;
  description::Value write() const override { return {description::Table{}, {}}; }
  std::shared_ptr<const sim::AnyRule> read(const description::Value&,
                                           const description::At&) const override {
    return nullptr;
  }
  bool decays_parameters() const { return decays_parameters_; }
  /// Returns the servers of a protocol in a run with this number of nodes, and nothing for a rule.
  std::optional<std::vector<int>> servers(int nodes) const;
  const OptimizerUse& use() const { return *use_; }

 private:
  HeldObject instances_;
  std::string name_;
  bool is_protocol_, fixed_exchanges_, decays_parameters_;
  std::shared_ptr<OptimizerUse> use_ = std::make_shared<OptimizerUse>();
  std::shared_ptr<const ScheduledExchanges> scheduled_;
};

/// Returns notes on the optimizer keys and compressors that the scenario's Python rule hasn't used.
/// Call it after a complete run.
std::vector<std::string> notes_on_rule(const scenarios::Scenario& scenario);

}  // namespace consim::python
