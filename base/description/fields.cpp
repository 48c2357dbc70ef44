#include "base/description/fields.h"

#include <algorithm>
#include <memory>

#include "base/check.h"
#include "base/description/document.h"
#include "base/description/tagged.h"
#include "base/joined.h"

namespace consim::description {
namespace {

// Lists the allowed keys, for example: expected one of kind; rows goes with kind = "sketch"
std::string allowed_keys(const std::vector<std::string>& names, const Tag& tag,
                         const std::string& key) {
  constexpr std::size_t kListed = 4;
  std::string text = "expected one of " + base::joined(names, ", ");
  std::vector<std::string> others = tag.others ? tag.others(key) : std::vector<std::string>();
  if (others.empty()) return text;
  const bool more = others.size() > kListed;
  if (more) others.resize(kListed);
  return text + "; " + key + " goes with " + tag.key + " = \"" + base::joined(others, "\", \"") +
         '"' + (more ? ", …" : "");
}

// Returns the entries under any of a key's names, by location. Later ones override earlier ones.
std::vector<const Entry*> entries_of(const Table& table, const Key& key) {
  std::vector<const Entry*> found;
  for (const Entry& entry : table.entries)
    if (is_called(key, entry.key)) found.push_back(&entry);
  std::ranges::sort(found, {}, [](const Entry* entry) { return entry->place; });
  return found;
}

bool read_field(const Field& field, const Value& table, const At& at, void* whole) {
  const At here = at.child(field.key.name);
  const Entry* entry = find_entry(*table.get<Table>(), field.key, here);
  if (entry != nullptr) return field.read(entry->value, here, whole);
  if (!field.key.required) return true;
  here.problem(table.place, {.what = "missing", .allowed = "expected " + field.allowed});
  return false;
}

}  // namespace

bool is_called(const Key& key, std::string_view name) {
  return name == key.name || (!key.alias.empty() && name == key.alias);
}

const Entry* find_entry(const Table& table, const Key& key, const At& at) {
  const std::vector<const Entry*> found = entries_of(table, key);
  if (found.empty()) return nullptr;
  const Entry* last = found.back();
  if (found.size() == 1) return last;
  const Entry* other = found[found.size() - 2];
  if (other->place.source == last->place.source)
    at.problem(last->place,
               {.what = "given twice",
                .allowed = '"' + key.alias + "\" is another name for \"" + key.name + '"'});
  return last;
}

const Value* Given::find(const std::string& name) const {
  const Table& table = *table_.get<Table>();
  for (const Key& key : keys_)
    if (key.name == name) {
      const std::vector<const Entry*> found = entries_of(table, key);
      return found.empty() ? nullptr : &found.back()->value;
    }
  const Entry* entry = table.find(name);
  return entry == nullptr ? nullptr : &entry->value;
}

bool Given::refuse(const std::string& name, std::string what, std::string allowed) const {
  const Value* value = find(name);
  at_.child(name).problem((value == nullptr ? table_ : *value).place,
                          {.what = std::move(what), .allowed = std::move(allowed)});
  return false;
}

bool refuse_unknown(const Table& table, const std::vector<Key>& keys, const Tag& tag,
                    const At& at) {
  std::vector<std::string> names;
  if (!tag.key.empty()) names.push_back(tag.key);
  for (const Key& key : keys) names.push_back(key.name);
  const std::string what =
      tag.key.empty() ? "unknown key" : "unknown key with " + tag.key + " = \"" + tag.value + '"';
  bool good = true;
  for (const Entry& entry : table.entries) {
    const bool known =
        std::ranges::any_of(keys, [&](const Key& key) { return is_called(key, entry.key); });
    if (known || (!tag.key.empty() && entry.key == tag.key)) continue;
    at.child(entry.key).problem(entry.place,
                                {.what = what,
                                 .allowed = allowed_keys(names, tag, entry.key),
                                 .suggestion = base::nearest(entry.key, names),
                                 .is_stray_key = !tag.others || tag.others(entry.key).empty()});
    good = false;
  }
  return good;
}

std::string default_text(const Key& key, const Value& value) {
  if (key.required) return "required";
  if (!key.default_text.empty()) return key.default_text;
  if (value.get<Remark>() != nullptr) return print_value(value);
  return value.get<Table>() != nullptr && value.get<Table>()->section
             ? ""
             : '`' + print_value(value) + '`';
}

KeySchema key_schema(const Key& key, Table values, const Value& value) {
  const Table* table = value.get<Table>();
  const bool shown = !key.required && key.default_text.empty() && value.get<Remark>() == nullptr &&
                     (table == nullptr || !table->section);
  values.set("description", {key.doc, {}});
  if (shown) values.set("default", value);
  return {key.name, key.alias, key.required, std::move(values)};
}

FieldList::FieldList() = default;
FieldList::FieldList(const FieldList&) = default;
FieldList& FieldList::operator=(const FieldList&) = default;
FieldList::~FieldList() = default;

void FieldList::add(Field field) { fields_.push_back(std::move(field)); }
void FieldList::add(Check check) { checks_.push_back(std::move(check)); }

void FieldList::append(const FieldList& more) {
  fields_.insert(fields_.end(), more.fields_.begin(), more.fields_.end());
  checks_.insert(checks_.end(), more.checks_.begin(), more.checks_.end());
}

std::vector<Key> FieldList::keys() const {
  std::vector<Key> keys;
  for (const Field& field : fields_) keys.push_back(field.key);
  return keys;
}

bool FieldList::has(const std::string& name) const {
  return std::ranges::any_of(fields_, [&](const Field& one) { return one.key.name == name; });
}

const Field& FieldList::field(const std::string& name) const {
  for (const Field& field : fields_)
    if (field.key.name == name) return field;
  CONSIM_ASSERT(false, name);
  return fields_.front();
}

bool FieldList::read(const Value& value, const At& at, void* whole, const Tag& tag) const {
  const std::vector<Key> names = keys();
  bool good = refuse_unknown(*value.get<Table>(), names, tag, at);
  for (const Field& field : fields_) good = read_field(field, value, at, whole) && good;
  for (const Check& check : checks_) good = good && check(whole, Given(value, names, at));
  return good;
}

void FieldList::write(const void* whole, Table& table) const {
  for (const Field& field : fields_) {
    table.set(field.key.name, field.write(whole));
    table.entries.back().incidental = field.key.incidental;
    table.entries.back().alias = field.key.alias;
    table.entries.back().affects = field.key.affects;
  }
}

std::vector<KeyDoc> FieldList::docs(const void* defaults) const {
  std::vector<KeyDoc> docs;
  for (const Field& field : fields_)
    docs.push_back({field.key.name, field.allowed, default_text(field.key, field.write(defaults)),
                    field.key.doc, "", field.inner, field.section, field.repeated});
  return docs;
}

std::vector<KeySchema> FieldList::schemas(const void* defaults) const {
  std::vector<KeySchema> keys;
  for (const Field& field : fields_)
    keys.push_back(key_schema(field.key, field.schema(), field.write(defaults)));
  return keys;
}

FieldList FieldList::inside(const PartOfWhole& part) const {
  FieldList lifted;
  for (const Field& field : fields_)
    lifted.fields_.emplace_back(field).member = [part, member = field.member](void* whole) {
      return member(part(whole));
    };
  for (const Check& check : checks_)
    lifted.add(
        [check, part](void* whole, const Given& given) { return check(part(whole), given); });
  return lifted;
}

TableFormat::TableFormat(const FieldList& fields, const Layout& layout,
                         const SharedObject& defaults)
    : allowed(layout.shorthand.empty() ? "a table"
                                       : fields.field(layout.shorthand).allowed + ", or a table"),
      docs(fields.docs(defaults.get())) {
  const auto shared = std::make_shared<const FieldList>(fields);
  conversion.read = [shared, layout, expected = allowed](const Value& value, const At& at,
                                                         void* out) {
    if (value.get<Table>() != nullptr) return shared->read(value, at, out, {});
    if (layout.shorthand.empty() || value.get<Array>() != nullptr)
      return at.unexpected(value, expected);
    return shared->field(layout.shorthand).read(value, at, out);
  };
  conversion.write = [shared, section = layout.section](const void* whole) {
    Table table;
    table.section = section;
    shared->write(whole, table);
    return Value{std::move(table), {}};
  };
  schema = [shared, layout, defaults] {
    const Table keys = table_schema(shared->schemas(defaults.get()));
    return layout.shorthand.empty() ? keys
                                    : either_schema(shared->field(layout.shorthand).schema(), keys);
  };
}

}  // namespace consim::description
