// Fields<T> maps the keys of a table to the members of a T. The same description is used to read
// the table, detect unknown keys, write it with all defaults, and generate the reference.
//
//   Fields<Gossip> fields;
//   fields.add(&Gossip::gossip_rounds, integer<int>(1, 1000),
//              {.name = "gossip_rounds", .doc = "gossip rounds per step"});
//   Format<Gossip> format = table(fields);
//
// A member is given as a pointer to member, or as a function from T& to a reference.
//
// A description is immutable once built. Its reader, its writer and their copies share its
// closures (function.h), so copying is shallow.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/description/format.h"
#include "base/errors.h"

namespace consim::description {

struct Key {
  std::string name;
  std::string doc;
  bool required = false;
  std::string alias = {};         ///< alternative name
  std::string default_text = {};  ///< documents a default other than the member's value
  bool incidental = false;        ///< ignored when scenarios are compared
  Affects affects = Affects::kTrainingAndTime;  ///< matters for the keys of the cluster
};

/// Returns whether `name` is the key's name or its alias.
bool is_called(const Key& key, std::string_view name);

/// Type-erased accessor: maps a pointer to an object to a pointer to one of its members.
using PartOfWhole = Function<void*(void* whole)>;

/// Type-erased reader and writer of a Format<V>. `value` points to a V.
struct Conversion {
  Function<bool(const Value&, const At&, void* value)> read;
  Function<Value(const void* value)> write;
};

template <class V>
Conversion conversion(const Format<V>& format) {
  return {
      [read = format.read](const Value& from, const At& at, void* value) {
        return read(from, at, *static_cast<V*>(value));
      },
      [write = format.write](const void* value) { return write(*static_cast<const V*>(value)); }};
}

/// Restores the type of a conversion that has been made for a V.
template <class V>
[[gnu::cold]] Format<V> typed(const std::string& allowed, const Schema& schema,
                              const Conversion& conversion, const std::vector<KeyDoc>& docs,
                              bool section) {
  const auto read = [read = conversion.read](const Value& value, const At& at, V& out) {
    return read(value, at, &out);
  };
  const auto write = [write = conversion.write](const V& whole) { return write(&whole); };
  return {allowed, schema, read, write, docs, section};
}

/// A type-erased field. `whole` points to the object that contains the member. Type erasure lets
/// the functions below be compiled once instead of once per T.
struct Field {
  Key key;
  std::string allowed;
  Schema schema;
  std::vector<KeyDoc> inner;
  bool section = false;
  bool repeated = false;
  PartOfWhole member;
  Conversion conversion;

  bool read(const Value& value, const At& at, void* whole) const {
    return conversion.read(value, at, member(whole));
  }
  Value write(const void* whole) const {
    return conversion.write(member(const_cast<void*>(whole)));  // the accessor doesn't write
  }
};

/// Returns the entry that sets a key under any of its names, or null. An override takes precedence
/// over the file. Two entries from the same source are reported as a problem.
const Entry* find_entry(const Table& table, const Key& key, const At& at);
/// The tag key of a tagged table and its value. Both are empty for a table with fixed keys.
struct Tag {
  std::string key;
  std::string value;
  /// Returns the other tag values that allow `key`.
  Function<std::vector<std::string>(const std::string& key)> others = {};
};

/// View of a table whose keys have been read individually, for checks that involve several keys.
class Given {
 public:
  Given(const Value& table, const std::vector<Key>& keys, const At& at)
      : table_(table), keys_(keys), at_(at) {}

  /// Returns the value of a key, or null if the key is absent.
  const Value* find(const std::string& name) const;
  bool has(const std::string& name) const { return find(name) != nullptr; }
  /// Returns the context for reading a nested key.
  At at(const std::string& name) const { return at_.child(name); }
  /// Returns whether a check may open the files that the keys name (see StoredPaths).
  bool opens_files() const { return at_.reading.stored == nullptr; }
  /// Reports a problem at the key, or at the table if the key is absent. Returns false.
  bool refuse(const std::string& name, std::string what, std::string allowed = {}) const;

 private:
  const Value& table_;
  const std::vector<Key>& keys_;
  const At& at_;
};

/// Reports entries that are neither the tag nor one of `keys`. Returns true if there are none.
bool refuse_unknown(const Table& table, const std::vector<Key>& keys, const Tag& tag, const At& at);
std::string default_text(const Key& key, const Value& value);
/// Returns the schema of a key. `value` is its default.
KeySchema key_schema(const Key& key, Table values, const Value& value);

/// Type-erased implementation of Fields<T>.
class FieldList {
 public:
  using Check = Function<bool(void* whole, const Given&)>;

  // Cold: every function that declares keys calls these, and so isn't optimized for speed, which
  // shortens the build.
  [[gnu::cold]] FieldList();
  FieldList(const FieldList& other);
  FieldList& operator=(const FieldList& other);
  ~FieldList();

  template <class V>
  [[gnu::cold, gnu::noinline]] void add(const Format<V>& format, Key&& key, PartOfWhole&& member) {
    add(Field{std::move(key), format.allowed, format.schema, format.inner, format.section,
              format.repeated, std::move(member), conversion(format)});
  }
  void add(Field field);
  void add(Check check);
  void append(const FieldList& more);

  std::vector<Key> keys() const;
  bool has(const std::string& name) const;
  const Field& field(const std::string& name) const;

  bool read(const Value& value, const At& at, void* whole, const Tag& tag) const;
  void write(const void* whole, Table& table) const;
  std::vector<KeyDoc> docs(const void* defaults) const;
  std::vector<KeySchema> schemas(const void* defaults) const;
  FieldList inside(const PartOfWhole& part) const;

 private:
  std::vector<Field> fields_;
  std::vector<Check> checks_;
};

template <class T>
class Fields {
 public:
  template <class Member, class V>
  Fields& add(Member member, const Format<V>& format, Key key) {
    const auto find = [member](void* whole) -> void* {
      V& value = std::invoke(member, *static_cast<T*>(whole));
      return &value;
    };
    list_.add(format, std::move(key), find);
    return *this;
  }

  Fields& append(const Fields& more) {
    list_.append(more.list_);
    return *this;
  }

  /// Adds a check that runs after all keys were read successfully. It can reject invalid
  /// combinations and set values derived from several keys, and returns true on success.
  Fields& check(Function<bool(T&, const Given&)> check) {
    list_.add([check = std::move(check)](void* whole, const Given& given) {
      return check(*static_cast<T*>(whole), given);
    });
    return *this;
  }

  const FieldList& list() const { return list_; }
  std::vector<Key> keys() const { return list_.keys(); }
  bool has(const std::string& name) const { return list_.has(name); }
  const Field& field(const std::string& name) const { return list_.field(name); }

  /// Reads the keys of a table in which `tag`, if any, has been read already.
  bool read(const Value& value, const At& at, T& out, const Tag& tag = {}) const {
    return list_.read(value, at, &out, tag);
  }
  void write(const T& whole, Table& table) const { list_.write(&whole, table); }
  std::vector<KeyDoc> docs(const T& defaults) const { return list_.docs(&defaults); }
  std::vector<KeySchema> schemas(const T& defaults) const { return list_.schemas(&defaults); }

  /// Returns these fields as fields of an enclosing type. `part` extracts the T from a Whole.
  template <class Whole, class Part>
  Fields<Whole> inside(Part part) const {
    Fields<Whole> fields;
    fields.list_ = list_.inside([part](void* whole) -> void* {
      T& found = part(*static_cast<Whole*>(whole));
      return &found;
    });
    return fields;
  }

 private:
  template <class Other>
  friend class Fields;

  FieldList list_;
};

/// How a table is written in the file.
struct Layout {
  bool section = false;  ///< under a [header], not inline
  /// If set, a scalar value is shorthand for a table that contains only this key.
  std::string shorthand = {};
};

/// Type-erased implementation of table(). `defaults` points to a T with default values.
struct TableFormat {
  TableFormat(const FieldList& fields, const Layout& layout, const SharedObject& defaults);

  std::string allowed;
  Schema schema;
  Conversion conversion;
  std::vector<KeyDoc> docs;
};

template <class T>
[[gnu::cold]] Format<T> table(const Fields<T>& fields, const Layout& layout = {}) {
  const TableFormat table(fields.list(), layout,
                          {new T{}, [](void* whole) { delete static_cast<T*>(whole); }});
  return typed<T>(table.allowed, table.schema, table.conversion, table.docs, layout.section);
}

}  // namespace consim::description
