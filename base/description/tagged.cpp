#include "base/description/tagged.h"

#include <algorithm>
#include <memory>

#include "base/c_locale.h"
#include "base/joined.h"

namespace consim::description {
namespace {

bool same(const KeyDoc& a, const KeyDoc& b) {
  return a.name == b.name && a.allowed == b.allowed && a.default_text == b.default_text &&
         a.doc == b.doc;
}

// Merges the key documentation of all options. Keys shared by several options appear once.
std::vector<KeyDoc> merge_docs(const std::string& tag,
                               const std::vector<std::vector<KeyDoc>>& by_option,
                               const std::vector<std::string>& labels) {
  std::vector<KeyDoc> merged;
  std::vector<std::vector<std::string>> owners;
  for (std::size_t i = 0; i < by_option.size(); ++i)
    for (const KeyDoc& doc : by_option[i]) {
      const auto known =
          std::ranges::find_if(merged, [&](const KeyDoc& other) { return same(doc, other); });
      if (known == merged.end()) {
        merged.push_back(doc);
        owners.push_back({labels[i]});
      } else {
        owners[static_cast<std::size_t>(known - merged.begin())].push_back(labels[i]);
      }
    }
  for (std::size_t i = 0; i < merged.size(); ++i)
    if (owners[i].size() < labels.size())
      merged[i].condition = tag + " = " + base::joined(owners[i], ", ");
  return merged;
}

// The reader, the writer and the documentation of a tagged table, for values of any type.
struct TaggedTable {
  std::string tag;
  std::string doc;
  TagLayout layout;
  std::vector<ErasedOption> options;
  SharedObject owner;

  std::vector<std::string> names() const {
    std::vector<std::string> all;
    for (const ErasedOption& option : options)
      all.insert(all.end(), option.names.begin(), option.names.end());
    return all;
  }

  std::string tags_text() const {
    std::string text = one_of_text(names());
    for (const ErasedOption& option : options) text += option.note;
    return text;
  }

  std::string allowed() const {
    return layout.bare ? tags_text() + ", or a table" : "a table with " + tag;
  }

  const ErasedOption* find(const std::string& name, void* out) const {
    for (const ErasedOption& option : options)
      if (option.match(name, out)) return &option;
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
      if (!base::nearest(entry.key, std::vector{tag}).empty()) {
        at.child(entry.key).problem(entry.place, {.what = "unknown key", .suggestion = tag});
        return false;
      }
    at.child(tag).problem(value.place, {.what = "missing", .allowed = expected});
    return false;
  }

  bool read(const Value& value, const At& at, void* out) const {
    const Table* table = value.get<Table>();
    if (table == nullptr) {
      const auto* text = value.get<std::string>();
      if (!layout.bare && text != nullptr && find(*text, out) != nullptr)
        return at.unexpected(value, "{ " + tag + " = \"" + *text + "\" }");
      if (!layout.bare || text == nullptr) return at.unexpected(value, allowed());
      return find(*text, out) != nullptr || wrong_tag(value, at);
    }
    const Entry* entry = table->find(tag);
    if (entry == nullptr && layout.default_tag.empty()) return missing_tag(value, at);
    const auto* name = entry == nullptr ? &layout.default_tag : entry->value.get<std::string>();
    const ErasedOption* option = name == nullptr ? nullptr : find(*name, out);
    if (option == nullptr) return wrong_tag(entry == nullptr ? value : entry->value, at.child(tag));
    const auto others = [this](const std::string& key) { return tags_with(key); };
    return option->fields.read(value, at, out, {tag, *name, others});
  }

  std::vector<std::string> tags_with(const std::string& key) const {
    std::vector<std::string> tags;
    for (const ErasedOption& option : options)
      if (option.fields.has(key)) tags.push_back(option.names.front());
    return tags;
  }

  Value write(const void* value) const {
    Table table;
    table.section = layout.section;
    for (const ErasedOption& option : options)
      if (const std::optional<std::string> name = option.tag_of(value)) {
        table.set(tag, Value{*name, {}});
        option.fields.write(value, table);
        break;
      }
    return Value{std::move(table), {}};
  }

  Table schema() const {
    std::vector<OptionSchema> schemas;
    std::vector<std::string> patterns;
    Table tags = names_schema(names());
    for (const ErasedOption& option : options) {
      schemas.push_back({option.names, option.pattern, option.fields.schemas(option.prototype)});
      if (!option.pattern.empty()) patterns.push_back(option.pattern);
    }
    if (!patterns.empty()) tags = either_schema(tags, pattern_schema(base::joined(patterns, "|")));
    KeySchema key{.name = tag, .values = tags};
    key.values.set("description", {doc, {}});
    if (!layout.default_tag.empty()) key.values.set("default", {layout.default_tag, {}});
    const Table table = tagged_schema(key, layout.default_tag, schemas);
    return layout.bare ? either_schema(tags, table) : table;
  }

  std::vector<KeyDoc> docs() const {
    std::string text = doc;
    std::vector<std::vector<KeyDoc>> by_option;
    std::vector<std::string> labels;
    for (const ErasedOption& option : options) {
      labels.push_back(option.label);
      text += "; `" + option.label + "`: " + option.doc;
      by_option.push_back(option.fields.docs(option.prototype));
    }
    std::vector<KeyDoc> all = merge_docs(tag, by_option, labels);
    const std::string default_tag =
        layout.default_tag.empty() ? "required" : "`\"" + layout.default_tag + "\"`";
    all.insert(all.begin(), {tag, tags_text(), default_tag, text, "", {}, false});
    return all;
  }
};

}  // namespace

std::optional<int> number_of_tag(const std::string& tag, const std::string& name) {
  if (!tag.starts_with(name) || tag.size() == name.size() || tag[name.size()] == '0')
    return std::nullopt;
  const auto number = base::parse_number<int>(tag.substr(name.size()));
  return number > 0 ? number : std::nullopt;
}

TaggedFormat::TaggedFormat(const std::string& tag, const std::string& doc, const TagLayout& layout,
                           const std::vector<ErasedOption>& options, const SharedObject& owner) {
  const auto table =
      std::make_shared<const TaggedTable>(TaggedTable{tag, doc, layout, options, owner});
  allowed = table->allowed();
  schema = [table] { return table->schema(); };
  conversion = {
      [table](const Value& value, const At& at, void* out) { return table->read(value, at, out); },
      [table](const void* value) { return table->write(value); }};
  docs = table->docs();
}

}  // namespace consim::description
