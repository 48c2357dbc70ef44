// Tagged<V> describes a tagged union: a table in which one key, the tag (such as `family` or
// `kind`), selects which other keys are allowed.
//
//   Tagged<AlgorithmConfig> algorithm("kind", "the averaging algorithm");
//   algorithm.option<AllReduce>("allreduce", allreduce_fields(), "…");
//   Format<AlgorithmConfig> format = algorithm.format({.section = true});
//
// V is either a variant with one alternative per option, or a plain type with one prototype value
// per option. The alternatives of a variant can describe themselves with a static `part()`:
//
//   Part<Pareto> Pareto::part() { return {"pareto", "U^(−1/shape)", Fields<Pareto>().add(…)}; }
//   Format<Distribution> format = all_parts<Distribution>("kind", "a random factor").format({});
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/description/fields.h"
#include "base/joined.h"

namespace consim::description {

template <class V>
struct Option {
  std::vector<std::string> names;  ///< the tag value, or typical values of a pattern
  std::string note;                ///< describes the pattern's other values; may be empty
  std::string doc;
  V prototype;  ///< this option with default values, for the reference
  Function<std::optional<V>(const std::string& tag)>
      match;  ///< returns nullopt for another option's tag
  Function<std::optional<std::string>(const V&)>
      tag_of;  ///< returns nullopt for another option's value
  Fields<V> fields;
  std::string pattern = {};  ///< regular expression for other tag values; may be empty

  /// Returns the label in the reference: "cifar10, cifar100", or "resnet20, …" for a pattern.
  std::string label() const {
    return note.empty() ? base::joined(names, ", ") : names.front() + ", …";
  }
};

struct TagLayout {
  bool section = false;
  std::string default_tag = {};  ///< if empty, the tag is required
  bool bare = false;             ///< the tag value alone is accepted instead of a table
};

/// Describes a tag that ends in a number, such as "resnet20".
template <class A>
struct Numbered {
  std::vector<int> usual = {};                       ///< typical numbers; at least one
  std::string note = {};                             ///< describes the other valid numbers
  Function<std::optional<A>(int number)> make = {};  ///< returns nullopt if invalid
  int A::* number = nullptr;
};

/// Description of one alternative of a variant: its tag, documentation and keys.
template <class A>
struct Part {
  std::string name;  ///< tag value, without a numeric suffix
  std::string doc;
  Fields<A> keys = {};
  std::string example = {};  ///< example in command-line syntax, if there is one
  Numbered<A> numbered = {};

  std::string tag() const {
    return numbered.number ? name + std::to_string(numbered.usual.front()) : name;
  }
};

/// Returns the positive number that follows `name` in `tag` (20 for "resnet20"), or nullopt.
std::optional<int> number_of_tag(const std::string& tag, const std::string& name);

/// Returns an option with a single tag value. `is` tests whether a value belongs to this option.
template <class V, class Is>
[[gnu::cold]] Option<V> named_option(const Part<V>& part, const V& prototype, Is is) {
  const auto match = [name = part.name, prototype](const std::string& tag) {
    return tag == name ? std::optional(prototype) : std::nullopt;
  };
  const auto tag_of = [name = part.name, is](const V& value) {
    return is(value) ? std::optional(name) : std::nullopt;
  };
  return {{part.name}, "", part.doc, prototype, match, tag_of, part.keys};
}

/// Returns an option that covers all values with the same variant alternative as the prototype.
/// `variant` selects the variant within a value, for example `&AlgorithmConfig::rule`.
template <class V, class Variant>
Option<V> alternative_option(const Part<V>& part, const V& prototype, Variant variant) {
  const std::size_t index = std::invoke(variant, prototype).index();
  return named_option<V>(part, prototype, [variant, index](const V& value) {
    return std::invoke(variant, value).index() == index;
  });
}

/// A type-erased Option<V>. The pointers point to a V.
struct ErasedOption {
  std::vector<std::string> names;
  std::string label, note, doc, pattern;
  FieldList fields;
  const void* prototype = nullptr;
  Function<bool(const std::string& tag, void* out)> match;
  Function<std::optional<std::string>(const void* value)> tag_of;
};

/// Type-erased implementation of Tagged::format(). `owner` keeps what the options refer to.
struct TaggedFormat {
  TaggedFormat(const std::string& tag, const std::string& doc, const TagLayout& layout,
               const std::vector<ErasedOption>& options, const SharedObject& owner);

  std::string allowed;
  Schema schema;
  Conversion conversion;
  std::vector<KeyDoc> docs;
};

template <class V>
class Tagged {
 public:
  explicit Tagged(std::string tag, std::string doc) : tag_(std::move(tag)), doc_(std::move(doc)) {}

  [[gnu::cold]] Tagged& option(Option<V> option) {
    options_.push_back(std::move(option));
    return *this;
  }

  /// Adds the alternative A of the variant V as an option.
  template <class A>
  Tagged& option(const std::string& name, const Fields<A>& fields, const std::string& doc) {
    const auto part = [](V& value) -> A& { return std::get<A>(value); };
    return option(
        alternative_option<V>({name, doc, fields.template inside<V>(part)}, A{}, std::identity()));
  }
  template <class A>
  Tagged& option(const Part<A>& part) {
    option(part.name, part.keys, part.doc);
    if (const Numbered<A>& numbered = part.numbered; numbered.number != nullptr)
      take_numbers(
          {numbered.usual, numbered.note,
           [make = numbered.make](int number) -> std::optional<V> { return make(number); }},
          [number = numbered.number](const V& value) { return std::get<A>(value).*number; });
    return *this;
  }

  const std::vector<Option<V>>& options() const { return options_; }

  [[gnu::cold]] Format<V> format(const TagLayout& layout) const {
    using Options = std::vector<Option<V>>;
    const SharedObject owner(new Options(options_),
                             [](void* all) { delete static_cast<Options*>(all); });
    std::vector<ErasedOption> options;
    for (const Option<V>& option : *static_cast<const Options*>(owner.get()))
      options.push_back(erased(option));
    const TaggedFormat tagged(tag_, doc_, layout, options, owner);
    return typed<V>(tagged.allowed, tagged.schema, tagged.conversion, tagged.docs, layout.section);
  }

 private:
  /// Gives the last option a numeric tag suffix. `number_of` extracts the number from a value.
  void take_numbers(const Numbered<V>& numbered, const Function<int(const V&)>& number_of) {
    Option<V>& option = options_.back();
    const std::string name = option.names.front();
    option.names.clear();
    for (const int number : numbered.usual) option.names.push_back(name + std::to_string(number));
    option.note = numbered.note;
    option.prototype = *numbered.make(numbered.usual.front());
    option.match = [name, make = numbered.make](const std::string& tag) {
      const std::optional<int> number = number_of_tag(tag, name);
      return number ? make(*number) : std::nullopt;
    };
    option.tag_of = [is = option.tag_of, number_of](const V& value) {
      const std::optional<std::string> begin = is(value);
      return begin ? std::optional(*begin + std::to_string(number_of(value))) : std::nullopt;
    };
    option.pattern = name + "[1-9][0-9]*";
  }

  static ErasedOption erased(const Option<V>& option) {
    const auto match = [&option](const std::string& tag, void* out) {
      std::optional<V> found = option.match(tag);
      if (found) *static_cast<V*>(out) = std::move(*found);
      return found.has_value();
    };
    const auto tag_of = [&option](const void* value) {
      return option.tag_of(*static_cast<const V*>(value));
    };
    return {option.names,         option.label(),    option.note, option.doc, option.pattern,
            option.fields.list(), &option.prototype, match,       tag_of};
  }

  std::string tag_;
  std::string doc_;
  std::vector<Option<V>> options_;
};

/// Calls `use` with the Part of each alternative of the variant V, in order.
template <class V, class Use>
void for_each_part(Use&& use) {
  [&]<class... A>(std::variant<A...>*) { (use(A::part()), ...); }(static_cast<V*>(nullptr));
}

/// Returns a Tagged with one option per alternative of the variant V.
template <class V>
Tagged<V> all_parts(const std::string& tag, const std::string& doc) {
  Tagged<V> tagged(tag, doc);
  for_each_part<V>([&](const auto& part) { tagged.option(part); });
  return tagged;
}

}  // namespace consim::description
