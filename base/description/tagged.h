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

namespace consim::description {

/// Joins names with a separator: "a, b, c".
std::string join(const std::vector<std::string>& names, const std::string& separator);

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
  std::string former = {};   ///< former spelling of the tag, or empty

  /// Returns the label in the reference: "cifar10, cifar100", or "resnet20, …" for a pattern.
  std::string label() const { return note.empty() ? join(names, ", ") : names.front() + ", …"; }
};

struct TagLayout {
  bool section = false;
  std::string default_tag = {};  ///< if empty, the tag is required
  bool bare = false;             ///< the tag value alone is accepted instead of a table
};

/// Merges the key documentation of all options. Keys shared by several options appear once.
std::vector<KeyDoc> merge_docs(const std::string& tag,
                               const std::vector<std::vector<KeyDoc>>& by_option,
                               const std::vector<std::string>& labels);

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
  std::string former = {};  ///< former spelling of the tag, or empty

  /// Returns a copy that also accepts `spelling` as its tag (base/description/spellings.h).
  Part formerly(std::string spelling) const {
    Part copy = *this;
    copy.former = std::move(spelling);
    return copy;
  }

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
  return {{part.name}, "", part.doc, prototype, match, tag_of, part.keys, "", part.former};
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
    option(part.name, part.keys, part.doc).formerly(part.former);
    if (const Numbered<A>& numbered = part.numbered; numbered.number != nullptr)
      take_numbers(
          {numbered.usual, numbered.note,
           [make = numbered.make](int number) -> std::optional<V> { return make(number); }},
          [number = numbered.number](const V& value) { return std::get<A>(value).*number; });
    return *this;
  }

  /// Makes the option added last accept a former spelling of its tag as well.
  Tagged& formerly(std::string spelling) {
    options_.back().former = std::move(spelling);
    return *this;
  }

  const std::vector<Option<V>>& options() const { return options_; }

  [[gnu::cold]] Format<V> format(const TagLayout& layout) const {
    const auto self = std::make_shared<const Tagged>(*this);  // shared by the closures below
    const auto read = [self, layout](const Value& value, const At& at, V& out) {
      return self->read(value, at, out, layout);
    };
    const auto write = [self, layout](const V& value) { return self->write(value, layout); };
    const auto schema = [self, layout] { return self->schema(layout); };
    return {allowed(layout), schema, read, write, docs(layout), layout.section};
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

  std::vector<std::string> names() const {
    std::vector<std::string> names;
    for (const Option<V>& option : options_)
      names.insert(names.end(), option.names.begin(), option.names.end());
    return names;
  }

  std::string tags_text() const {
    std::string text = one_of_text(names());
    for (const Option<V>& option : options_) text += option.note;
    return text;
  }

  std::string allowed(const TagLayout& layout) const {
    return layout.bare ? tags_text() + ", or a table" : "a table with " + tag_;
  }

  const Option<V>* find(const std::string& tag, V& out) const {
    for (const Option<V>& option : options_) {
      const bool is_former = !option.former.empty() && tag == option.former;
      if (std::optional<V> prototype = option.match(is_former ? option.names.front() : tag)) {
        out = std::move(*prototype);
        return &option;
      }
    }
    return nullptr;
  }

  bool wrong_tag(const Value& value, const At& at) const {
    const auto* text = value.get<std::string>();
    return at.unexpected(value, tags_text(), text ? base::nearest(*text, names()) : "");
  }

  // If a key looks like a misspelled tag, report that. The other keys can't be checked without the
  // tag.
  bool missing_tag(const Value& value, const At& at) const {
    const std::string expected = "expected " + tags_text();
    for (const Entry& entry : value.get<Table>()->entries)
      if (!base::nearest(entry.key, std::vector{tag_}).empty()) {
        at.child(entry.key).problem(entry.place, {.what = "unknown key", .suggestion = tag_});
        return false;
      }
    at.child(tag_).problem(value.place, {.what = "missing", .allowed = expected});
    return false;
  }

  [[gnu::cold]] bool read(const Value& value, const At& at, V& out, const TagLayout& layout) const {
    const Table* table = value.get<Table>();
    if (table == nullptr) {
      const auto* text = value.get<std::string>();
      if (!layout.bare && text != nullptr && find(*text, out) != nullptr)
        return at.unexpected(value, "{ " + tag_ + " = \"" + *text + "\" }");
      if (!layout.bare || text == nullptr) return at.unexpected(value, allowed(layout));
      return find(*text, out) != nullptr || wrong_tag(value, at);
    }
    const Entry* entry = table->find(tag_);
    if (entry == nullptr && layout.default_tag.empty()) return missing_tag(value, at);
    const auto* tag = entry == nullptr ? &layout.default_tag : entry->value.get<std::string>();
    const Option<V>* option = tag == nullptr ? nullptr : find(*tag, out);
    if (option == nullptr) return wrong_tag(entry->value, at.child(tag_));
    const auto others = [this](const std::string& key) { return tags_with(key); };
    return option->fields.read(value, at, out, {tag_, *tag, others});
  }

  std::vector<std::string> tags_with(const std::string& key) const {
    std::vector<std::string> tags;
    for (const Option<V>& option : options_)
      if (option.fields.has(key)) tags.push_back(option.names.front());
    return tags;
  }

  [[gnu::cold]] Value write(const V& value, const TagLayout& layout) const {
    Table table;
    table.section = layout.section;
    for (const Option<V>& option : options_)
      if (const std::optional<std::string> tag = option.tag_of(value)) {
        table.set(tag_, Value{*tag, {}});
        option.fields.write(value, table);
        break;
      }
    return Value{std::move(table), {}};
  }

  [[gnu::cold]] Table schema(const TagLayout& layout) const {
    std::vector<OptionSchema> options;
    std::vector<std::string> patterns;
    Table tags = names_schema(names());
    for (const Option<V>& option : options_) {
      // A former spelling becomes a pattern, which editors accept but don't suggest.
      std::string pattern = option.pattern;
      if (!option.former.empty()) pattern += (pattern.empty() ? "" : "|") + option.former;
      options.push_back({option.names, pattern, option.fields.schemas(option.prototype)});
      if (!pattern.empty()) patterns.push_back(pattern);
    }
    if (!patterns.empty()) tags = either_schema(tags, pattern_schema(join(patterns, "|")));
    KeySchema tag{.name = tag_, .values = tags};
    tag.values.set("description", {doc_, {}});
    if (!layout.default_tag.empty()) tag.values.set("default", {layout.default_tag, {}});
    const Table table = tagged_schema(tag, layout.default_tag, options);
    return layout.bare ? either_schema(tags, table) : table;
  }

  std::vector<KeyDoc> docs(const TagLayout& layout) const {
    std::string doc = doc_;
    std::vector<std::vector<KeyDoc>> by_option;
    std::vector<std::string> labels;
    for (const Option<V>& option : options_) {
      labels.push_back(option.label());
      doc += "; `" + labels.back() + "`: " + option.doc;
      by_option.push_back(option.fields.docs(option.prototype));
    }
    std::vector<KeyDoc> docs = merge_docs(tag_, by_option, labels);
    const std::string default_tag =
        layout.default_tag.empty() ? "required" : "`\"" + layout.default_tag + "\"`";
    docs.insert(docs.begin(), {tag_, tags_text(), default_tag, doc, "", {}, false});
    for (const Option<V>& option : options_)
      if (!option.former.empty())
        docs.front().former_values.emplace_back(option.former, option.names.front());
    return docs;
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
