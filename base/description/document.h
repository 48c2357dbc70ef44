// A TOML document as a tree of plain values with source locations, in file order.
//
// Key readers use this tree instead of the parser's own for three reasons: a value keeps its
// location when an override moves it, entries keep the order of the file, and the writer can fill
// and print the same type.
#pragma once

#include <compare>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace consim::description {

/// A source location. Source 0 is the file, source i the i-th override. Lines and columns start
/// at 1, and are 0 in a document that has no text.
struct Place {
  int source = 0;
  int line = 1;
  int column = 1;
  auto operator<=>(const Place&) const = default;
};

/// The place of the values that a program has built.
inline constexpr Place kNoText{0, 0, 0};

/// What a key of the cluster changes. A table's declaration covers all its keys. Where there is
/// none, kTrainingAndTime applies, so a comparison never reuses a training that the key may change.
enum class Affects : std::uint8_t {
  kTrainingAndTime,  ///< the training may then depend on the whole cluster, as with outages
  kTraining,         ///< in the same way on any cluster
  kTime,             ///< a synchronous training stays the same
  kRandomTime,       ///< like kTime, and the time may depend on the seed
};

struct Value;
struct Entry;

using Array = std::vector<Value>;

struct Table {
  std::vector<Entry> entries;
  bool section = false;  ///< defined by a [header] or dotted keys, not inline

  const Entry* find(std::string_view key) const;
  Entry* find(std::string_view key);
  void set(std::string key, Value value);
};

/// A value of a TOML type that no key accepts. `what` describes it, for example "a date".
struct Other {
  std::string what;
};

/// Placeholder for an absent value, printed as a comment.
struct Remark {
  std::string text;
};

struct Value {
  using Data = std::variant<bool, std::int64_t, double, std::string, Other, Remark, Array, Table>;
  Data data;
  Place place;

  template <class T>
  const T* get() const {
    return std::get_if<T>(&data);
  }
  template <class T>
  T* get() {
    return std::get_if<T>(&data);
  }
};

struct Entry {
  std::string key;
  Value value;
  Place place;              ///< location of the key
  bool incidental = false;  ///< ignored when scenarios are compared
  std::string alias = {};   ///< alternative name, which find_value also accepts
  Affects affects = Affects::kTrainingAndTime;
};

/// A document with the names by which messages refer to its sources, such as that of its file.
struct Document {
  Value root;
  std::vector<std::string> sources;  ///< by Place::source
};

/// Gives a value, and all keys and values inside it, this place.
void set_places(Value& value, const Place& place);

/// Returns an integer or a floating-point value as a double, and otherwise nothing.
std::optional<double> as_number(const Value& value);

/// Formats a value for an error message: `"ring"`, `0.5`, `a list of 3`.
std::string found_text(const Value& value);

/// Returns the shortest TOML text that parses back to the same double: `0.1`, `16.0`, `1e-05`.
std::string number_text(double value);

/// Returns the location of the value at a dotted path, or of its nearest ancestor that exists.
Place find_place(const Value& root, std::string_view path);
/// Returns the value at a dotted path, or null if there is none.
const Value* find_value(const Value& root, std::string_view path);

// Parsing TOML text into a document, with toml++.
//
//   const Value root = parse_document(text, "ring.toml");
//   find_value(root, "topology.nodes");
//
// The depth limit keeps toml++ from overflowing the stack. Errors: InputError for the first
// syntax error, and when a limit is exceeded.

/// Maximum size of a file. Generated text, such as a result's scenario, may be longer.
inline constexpr std::size_t kMaxDocumentBytes = std::size_t{1} << 20;
/// Maximum nesting depth of keys, tables and lists.
inline constexpr int kMaxDepth = 100;

/// Parses TOML text. `file` is the file name to use in error messages.
Value parse_document(std::string_view text, const std::string& file);

/// Parses a single TOML value and sets all its locations to `place`. Returns nullopt if invalid.
std::optional<Value> parse_value(std::string_view text, const Place& place);

// Formatting a document as TOML: first the top-level keys, then the sections, each in stored order.

std::string print_document(const Table& root);
/// Formats a value on one line, with inline tables.
std::string print_value(const Value& value);

}  // namespace consim::description
