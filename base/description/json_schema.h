// JSON Schema (draft 2020-12) for the keys of a file. Editors use it to complete and check files.
//
// A Format stores a function that builds its schema on demand, because it is rarely needed.
//
//   number({.least = 0, .below = 1}).schema()   // {type: number, minimum: 0, exclusiveMaximum: 1}
//
// The format's reader rejects everything that the schema rejects. The converse doesn't hold: a
// schema can't check that a file exists, or constraints between keys.
#pragma once

#include <cstddef>
#include <functional>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "base/description/document.h"
#include "base/description/function.h"

namespace consim::description {

using Schema = Function<Table()>;

/// Builds a schema from keywords: `keywords({{"type", "string"}, {"minLength", std::int64_t{1}}})`.
Table keywords(std::initializer_list<std::pair<const char*, Value::Data>> entries);

/// Returns the schema of a string that fully matches a regular expression.
Table pattern_schema(const std::string& pattern);
Table names_schema(const std::vector<std::string>& names);
Table list_schema(const Table& element, std::size_t least);
/// Returns a schema that accepts anything that `first` or `second` accepts.
Table either_schema(const Table& first, const Table& second);

/// A key of a table.
struct KeySchema {
  std::string name;
  std::string alias = {};  ///< alternative name
  bool required = false;
  Table values = {};
};
Table table_schema(const std::vector<KeySchema>& keys);

/// The keys that a table has for certain values of its tag.
struct OptionSchema {
  std::vector<std::string> names;
  std::string pattern = {};  ///< regular expression for additional tag values
  std::vector<KeySchema> keys = {};
};
/// Returns the schema of a table whose tag selects its other keys. The tag is optional if
/// `default_tag` isn't empty.
Table tagged_schema(const KeySchema& tag, const std::string& default_tag,
                    const std::vector<OptionSchema>& options);

}  // namespace consim::description
