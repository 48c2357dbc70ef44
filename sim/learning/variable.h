// Variables: the rows of d numbers that every node has.
//
// Each node has the parameters x (kModel) and the gradient that it computed last (kGradient).
// Algorithms and optimizers declare further ones by name: a tracker, a momentum. A variable that
// nobody has written yet is 0 and takes no memory. A variable may be declared as one that is
// compressed before it is sent; that makes it lighter on the wire.
//
//   Variables variables;
//   const Variable tracker = variables.declare("tracker");
//   variables.declare("tracker") == tracker;        // the same name is the same variable
//   const VariableSet sent = {kModel, tracker};     // what a message carries
//   const Variable change = variables.declare("change", TopK{.fraction = 0.01});
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/errors.h"
#include "sim/learning/compression.h"

namespace consim::sim {

enum class Variable : std::uint8_t {};

inline constexpr Variable kModel{0};
inline constexpr Variable kGradient{1};

constexpr std::size_t index_of(Variable variable) { return static_cast<std::size_t>(variable); }

/// Some variables, in the order of their declaration.
class VariableSet {
 public:
  constexpr VariableSet() = default;
  constexpr VariableSet(Variable one) : bits_(bit(one)) {}
  constexpr VariableSet(std::initializer_list<Variable> some) {
    for (const Variable one : some) bits_ |= bit(one);
  }
  constexpr bool has(Variable one) const { return (bits_ & bit(one)) != 0; }
  constexpr int size() const {
    int count = 0;  // one, mostly; and popcount is a call without -mpopcnt
    for (std::uint64_t left = bits_; left != 0; left &= left - 1) ++count;
    return count;
  }
  /// How many of them were declared before this one.
  constexpr std::size_t place(Variable one) const {
    std::size_t before = 0;  // none, mostly
    for (std::uint64_t left = bits_ & (bit(one) - 1); left != 0; left &= left - 1) ++before;
    return before;
  }
  /// Calls work(variable) for each.
  template <class Work>
  constexpr void for_each(const Work& work) const {
    for (std::uint64_t left = bits_; left != 0; left &= left - 1)
      work(static_cast<Variable>(std::countr_zero(left)));
  }
  constexpr VariableSet operator|(VariableSet other) const {
    other.bits_ |= bits_;
    return other;
  }
  constexpr VariableSet operator&(VariableSet other) const {
    other.bits_ &= bits_;
    return other;
  }
  constexpr VariableSet without(VariableSet other) const {
    other.bits_ = bits_ & ~other.bits_;
    return other;
  }
  constexpr bool operator==(const VariableSet&) const = default;

 private:
  static constexpr std::uint64_t bit(Variable one) { return std::uint64_t{1} << index_of(one); }
  std::uint64_t bits_ = 0;
};

/// One of `count` equal parts of a row of d numbers: ⌊kd/count⌋, …, ⌊(k + 1)d/count⌋ − 1 for number
/// k.
struct Slice {
  std::uint16_t number = 0;
  std::uint16_t count = 1;
  bool is_whole() const { return count == 1; }
  bool operator==(const Slice&) const = default;
};

class Variables {
 public:
  static constexpr std::size_t kMost = 64;

  /// The same name with another compression is another variable. Throws InputError beyond kMost.
  Variable declare(const std::string& name, const std::optional<Compression>& compression = {}) {
    const Declared one{name, compression};
    const auto found = std::ranges::find(declared_, one);
    if (found == declared_.end()) {
      if (declared_.size() == kMost) refuse_another(name);
      declared_.push_back(one);
      return static_cast<Variable>(declared_.size() - 1);
    }
    return static_cast<Variable>(found - declared_.begin());
  }
  /// One that is never sent, and changed in place: it takes a single row.
  Variable declare_private(const std::string& name) {
    const std::size_t before = declared_.size();
    const Variable variable = declare(name);
    private_ += declared_.size() - before;
    return variable;
  }
  /// A variable that becomes available in parts during the backward pass. An exact average may
  /// begin with the first part.
  Variable declare_early(const std::string& name) {
    const Variable variable = declare(name);
    early_ = early_ | variable;
    return variable;
  }
  VariableSet early() const { return early_; }
  std::size_t size() const { return declared_.size(); }
  std::size_t count_private() const { return private_; }
  /// Null if it is sent as it is.
  const Compression* compression(Variable variable) const {
    const std::optional<Compression>& found = declared_[index_of(variable)].compression;
    return found ? &*found : nullptr;
  }
  /// Those whose values decide whether they are sent.
  VariableSet conditional() const {
    VariableSet result;
    for (std::size_t i = 0; i < declared_.size(); ++i)
      if (declared_[i].compression && std::holds_alternative<Threshold>(*declared_[i].compression))
        result = result | static_cast<Variable>(i);
    return result;
  }

 private:
  [[noreturn]] static void refuse_another(const std::string& name) {
    const std::string what = "\"" + name + "\" is one too many";
    const std::string allowed =
        "a run has at most " + std::to_string(kMost) +
        " variables over all phases, including x, the gradient and the optimizer's state";
    throw base::InputError({.key = "variables", .what = what, .allowed = allowed});
  }

  struct Declared {
    std::string name;
    std::optional<Compression> compression = {};
    bool operator==(const Declared&) const = default;
  };
  std::vector<Declared> declared_ = {{"model"}, {"gradient"}};
  std::size_t private_ = 0;
  VariableSet early_;
};

// One term of a linear combination of variables: weight · (a node's own variable, or one that came
// with a message).
//
//   Term{version, 0.25};              // a quarter of the received parameters
//   Term{version, 0.25, tracker};     // of another variable in the same message
//   own(tracker, -1);                 // minus the node's own tracker
//   kept(version, tracker);           // as received, and still there for later terms

/// Names what a message carries: some of the sender's variables as they were when it was sent.
/// kNoVersion when nothing is learned.
using VersionId = std::int32_t;
inline constexpr VersionId kNoVersion = -1;

struct Term {
  VersionId version = kNoVersion;  ///< kNoVersion: the node's own variable
  double weight = 0;
  Variable variable = kModel;
  bool kept = false;  ///< the version is only read: the receiver gives it up later
  bool operator==(const Term&) const = default;
};

constexpr Term kept(VersionId version, Variable variable, double weight = 1) {
  return {version, weight, variable, true};
}

constexpr Term own(Variable variable, double weight = 1) { return {kNoVersion, weight, variable}; }

// Functions of rows that aren't linear, number by number, and a row's length. With them algorithms
// adapt steps to gradients, as AMSGrad does.
//
//   kProduct    a·b
//   kGreatest   max(a, b, least)
//   kOverRoot   a / √max(b, least)
//   kSign       sign(a)
//   kUnit       a / ‖a‖₂; 0 stays 0
//
//   outbox.map(square, {Function::kProduct, kGradient, kGradient});      // g²
//
// Complexity: O(d).

enum class Function : std::uint8_t { kProduct, kGreatest, kOverRoot, kSign, kUnit };

/// f of a node's own variables.
struct Mapped {
  Function function = Function::kProduct;
  Variable a = kModel;
  Variable b = kModel;  ///< not of kSign and kUnit
  double least = 0;
  bool operator==(const Mapped&) const = default;
};

}  // namespace consim::sim
