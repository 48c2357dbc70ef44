// Custom algorithms from shared libraries: what a library exports, and how a scenario refers to it.
//
//   class Mine final : public Rule { … struct Config { … }; };     // as in sim/algorithms/rules/
//   CONSIM_ALGORITHM(Mine)                                         // in the library's source
//
//   [algorithm]                                                    # in a scenario
//   kind = "library"
//   file = "./libmine.so"
//   settings = { momentum = 0.9 }                                  # keys of Mine::Config
//
// docs/adding-an-algorithm.md has a complete example. The library links consim::algorithms, and
// must be built against the version of consim that loads it.
#pragma once

#include <memory>
#include <string>

#include "base/description/fields.h"
#include "base/description/tagged.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

/// The type-erased, immutable configuration of a rule.
class AnyRule {
 public:
  virtual ~AnyRule() = default;
  virtual std::string name() const = 0;
  virtual std::string doc() const = 0;
  virtual std::vector<description::KeyDoc> keys() const = 0;
  virtual bool has_fixed_exchanges() const = 0;
  virtual std::unique_ptr<const Rule> make(Variables& variables) const = 0;
  /// Returns the rule with the Schedule of the steps from `begin` to before `end`, which `step`
  /// describes. Returns null if its exchanges follow from its period.
  virtual std::shared_ptr<const AnyRule> scheduled(
      std::uint32_t /*begin*/, std::uint32_t /*end*/,
      const std::function<RuleStep(std::uint32_t)>& /*step*/) const {
    return nullptr;
  }
  /// Returns all keys with their values.
  virtual description::Value write() const = 0;
  /// Returns the same rule with the given settings. Reports invalid ones, and then returns null.
  virtual std::shared_ptr<const AnyRule> read(const description::Value& settings,
                                              const description::At& at) const = 0;
};

/// The entry points that a library exports as `consim_algorithm`.
struct AlgorithmLibrary {
  std::string (*consim_version)();
  std::shared_ptr<const AnyRule> (*defaults)();
};

/// The version of these headers. Raise the number when the layout of a type that rule libraries use
/// changes between two releases.
inline constexpr const char* kRuleInterface = "0.3.0 with rule interface 7";

/// Returns that version, which CONSIM_ALGORITHM exports. It is hidden, so that a library reports
/// its own version instead of that of the program that loads it.
[[gnu::visibility("hidden")]] inline std::string algorithms_version() { return kRuleInterface; }

template <class Config>
class KnownRule final : public AnyRule {
 public:
  explicit KnownRule(const Config& config = {}) : config_(config) {}

  std::string name() const override { return Config::part().name; }
  std::string doc() const override { return Config::part().doc; }
  std::vector<description::KeyDoc> keys() const override {
    return description::table(Config::part().keys).inner;
  }
  bool has_fixed_exchanges() const override {
    return requires { Config::kFixedExchanges; };
  }
  std::unique_ptr<const Rule> make(Variables& variables) const override {
    return config_.make(variables);
  }
  description::Value write() const override {
    return description::table(Config::part().keys).write(config_);
  }
  std::shared_ptr<const AnyRule> read(const description::Value& settings,
                                      const description::At& at) const override {
    Config config;
    if (!description::table(Config::part().keys).read(settings, at, config)) return nullptr;
    return std::make_shared<KnownRule>(config);
  }

 private:
  Config config_;
};

template <class Config>
std::shared_ptr<const AnyRule> rule_by_default() {
  return std::make_shared<KnownRule<Config>>();
}

/// Loads a library. Throws InputError if it has no algorithm, or was built for another version.
std::shared_ptr<const AnyRule> rule_in(const std::string& file);

}  // namespace consim::sim

/// Exports an algorithm from a shared library. Use it once per library.
#define CONSIM_ALGORITHM(Type)                                                             \
  extern "C" {                                                                             \
  __attribute__((                                                                          \
      visibility("default"))) extern const consim::sim::AlgorithmLibrary consim_algorithm; \
  const consim::sim::AlgorithmLibrary consim_algorithm = {                                 \
      consim::sim::algorithms_version, consim::sim::rule_by_default<Type::Config>};        \
  }
