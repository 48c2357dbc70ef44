#include "scenarios/config/former_values.h"

#include <algorithm>

#include "scenarios/loading/load.h"

namespace consim::scenarios {
namespace {

// Whether `key` holds the value: in a phase too, and also as the short form of its table.
bool is_key_of(const description::Spelling& spelling, const std::string& key) {
  return spelling.is_value &&
         (key.ends_with(spelling.key) || (key + ".kind").ends_with(spelling.key));
}

// Calls visit(key, string) for each string of a document. Keys omit the indices of lists.
template <class Visit>
void for_each_string(description::Value& value, const std::string& key, const Visit& visit) {
  if (auto* text = value.get<std::string>()) visit(key, *text);
  if (auto* list = value.get<description::Array>())
    for (description::Value& element : *list) for_each_string(element, key, visit);
  if (auto* table = value.get<description::Table>())
    for (description::Entry& entry : table->entries)
      for_each_string(entry.value, key + "." + entry.key, visit);
}

}  // namespace

FormerValues FormerValues::in(description::Value document) {
  FormerValues found;
  for_each_string(document, "", [&](const std::string& key, const std::string& text) {
    for (const description::Spelling& one : scenario_spellings())
      if (text == one.former && is_key_of(one, key)) found.used_.push_back(one);
  });
  return found;
}

void FormerValues::add(const FormerValues& other) {
  for (const description::Spelling& one : other.used_)
    if (std::ranges::count(used_, one) == 0) used_.push_back(one);
}

std::string FormerValues::respelled(const std::string& key, std::string value) const {
  for (const description::Spelling& one : used_)
    if (is_key_of(one, key) && (value == one.now || value.starts_with(one.now + ",")))
      return value.replace(0, one.now.size(), one.former);
  return value;
}

description::Value FormerValues::respelled(description::Value document) const {
  for_each_string(document, "",
                  [&](const std::string& key, std::string& text) { text = respelled(key, text); });
  return document;
}

}  // namespace consim::scenarios
