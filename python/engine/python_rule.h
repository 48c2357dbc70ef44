// Adapts a Python subclass of consim.Rule (python/consim/rule.py) to the engine's Rule interface.
//
//   auto rule = std::make_shared<PythonRule>(pattern);      // an instance of consim.Rule
//   scenario.algorithm.rule = sim::GivenRule::Config{rule->name(), rule};
#pragma once

#include <nanobind/nanobind.h>

#include <memory>
#include <string>
#include <vector>

#include "sim/algorithms/any_rule.h"

namespace consim::python {

namespace nb = nanobind;

class PythonRule final : public sim::AnyRule {
 public:
  /// Each phase gets its own shallow copy of `prototype`. Requires the GIL.
  explicit PythonRule(nb::object prototype);
  ~PythonRule() override;
  PythonRule(const PythonRule&) = delete;
  PythonRule& operator=(const PythonRule&) = delete;

  std::string name() const override { return name_; }
  std::string doc() const override { return ""; }
  std::vector<description::KeyDoc> keys() const override { return {}; }
  bool has_fixed_exchanges() const override { return fixed_exchanges_; }
  std::unique_ptr<const sim::Rule> make(sim::Variables& variables) const override;
  description::Value write() const override { return {description::Table{}, {}}; }
  std::shared_ptr<const sim::AnyRule> read(const description::Value&,
                                           const description::At&) const override {
    return nullptr;
  }

 private:
  nb::object prototype_;
  std::string name_;
  bool fixed_exchanges_;
};

/// Binds the classes that Python rules use: Variable, Term, Step, Message and Outbox.
void bind_rules(nb::module_& module);

}  // namespace consim::python
