// Reads a table with one pair of regions per row.
#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "base/joined.h"
#include "sim/cluster/fabrics/region_table.h"
#include "topologies/files/table_layout.h"

namespace consim::sim {
namespace {

using PairColumns = topologies::Columns;

// Finds the two columns of regions by their headers, or else as the only ones with names.
std::optional<PairColumns> pair_columns(const std::vector<TextRow>& rows,
                                        const ColumnKind& column) {
  const TextRow& header = rows[0];
  const auto below = std::span(rows).subspan(1);
  if (header.size() < 3 || below.empty()) return std::nullopt;
  std::vector<std::size_t> texts;
  std::vector<base::TextTable::Field> fields;
  for (std::size_t k = 0; k < header.size(); ++k) {
    fields.push_back({header[k]});
    const auto has_name = [k](const TextRow& row) {
      return k < row.size() && (row[k] == "NA" || is_region_name(row[k]));
    };
    const auto is_na = [k](const TextRow& row) { return row[k] == "NA"; };  // or North America
    const auto first = below.first(std::min(below.size(), 2 * kMaxRegions));
    if (std::ranges::all_of(first, has_name) && !std::ranges::all_of(first, is_na))
      texts.push_back(k);
  }
  const std::optional<PairColumns> named = topologies::named_columns(fields, column.name);
  const bool has_header = std::ranges::all_of(
      header, [](const std::string& name) { return name.empty() || is_region_name(name); });
  if (!named || !has_header) {
    if (texts.size() != 2 || (!has_header && header.size() != 3)) return std::nullopt;
    // A matrix with a second column of text names its rows in the header too.
    if (has_header && std::ranges::count(header, below[0][texts[0]]) > 0) return std::nullopt;
    return PairColumns{.from = texts[0], .to = texts[1]};
  }
  // The regions of a matrix may be named like the ends of a pair: eu-1 and eu-2, or u and v.
  if (texts.size() >= 2) return named;
  for (const TextRow& row : below)
    for (const std::size_t end : {named->from, named->to})
      if (base::lowercase(row[0]) == base::lowercase(header[end])) return std::nullopt;
  const bool is_square = below.size() + (header[0].empty() ? 1 : 0) == header.size();
  const std::string from = base::lowercase(header[named->from]);
  const bool is_explicit =
      from == "source" || from == "src" || from == "from" ||
      std::ranges::any_of(header, [&](const std::string& name) {
        return header_match(name, column) > (base::lowercase(name).ends_with("us") ? 1 : 0);
      });
  return !is_square || is_explicit ? named : std::nullopt;
}

// Returns the column of the values, and notes those that aren't read.
std::size_t pair_value_column(const TextRow& header, const PairColumns& ends,
                              const ColumnKind& column, RegionTable& table) {
  const ColumnKind& other = &column == &kLatencyColumn ? kBandwidthColumn : kLatencyColumn;
  TextRow rest;
  for (std::size_t k = 0; k < header.size(); ++k)
    if (k != ends.from && k != ends.to && !header[k].empty()) rest.push_back(header[k]);
  const auto rank = [&](std::string_view name) {
    return 1 + header_match(name, column) - header_match(name, other);
  };
  const std::optional<std::size_t> found = base::best_column(rest, rank, column.name, "");
  if (!found)
    reject_matrix(
        fmt::format("none of the columns \"{}\" may hold the {}", base::joined(header, "\", \""),
                    column.name),
        fmt::format(R"(expected one column called "{}", which a unit may follow)", column.name));
  const std::string best = rest[*found];
  std::erase(rest, best);
  if (!rest.empty())
    table.notes.push_back(fmt::format(R"(the {} is read from "{}", and not from "{}")", column.name,
                                      best, base::joined(rest, "\", \"")));
  table.titles.insert(table.titles.begin(), best);
  return static_cast<std::size_t>(std::ranges::find(header, best) - header.begin());
}

// Orders the regions as they first appear among the sources and then among the targets, or
// numerically if all are numbers.
RegionNames names_of_pairs(std::span<const TextRow> pairs, const PairColumns& ends) {
  RegionNames names, sorted;
  for (const std::size_t end : {ends.from, ends.to})
    for (const TextRow& pair : pairs) names.add(pair[end]);
  TextRow numbers;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (!plain_entry(names[i])) return names;
    numbers.push_back(names[i]);
  }
  std::ranges::stable_sort(numbers, {}, plain_entry);
  for (const std::string& number : numbers) sorted.add(number);
  return sorted;
}

// Notes the numbering if the list mentions the regions in another order.
void note_region_order(std::span<const TextRow> pairs, const PairColumns& ends,
                       RegionTable& table) {
  RegionNames mentioned;
  for (const TextRow& pair : pairs)
    for (const std::size_t end : {ends.from, ends.to}) {
      if (mentioned.size() == table.names.size()) return;
      const std::size_t region = table.names.add(pair[end]);
      if (mentioned.add(pair[end]) == region || plain_entry(pair[end])) continue;
      table.notes.push_back(
          fmt::format("regions are numbered in the order of the sources: {} is region {}",
                      table.names.shown(region), region));
      return;
    }
}

}  // namespace

bool read_region_pairs(const std::vector<TextRow>& rows, const ColumnKind& column,
                       RegionTable& table) {
  const std::optional<PairColumns> ends = pair_columns(rows, column);
  if (!ends) return false;
  const TextRow& first = rows[0];
  const bool has_header = first.size() > 3 || is_region_name(first[3 - ends->from - ends->to]);
  const std::size_t value =
      has_header ? pair_value_column(first, *ends, column, table) : 3 - ends->from - ends->to;
  if (!ends->are_named)
    table.notes.push_back(
        fmt::format("column {} is read as the source, and column {} as the target", ends->from + 1,
                    ends->to + 1));
  const auto pairs = std::span(rows).subspan(has_header ? 1 : 0);
  for (const TextRow& pair : pairs)
    if (pair.size() != first.size())
      reject_matrix(
          fmt::format("found {} fields in \"{:.60}\"", pair.size(), base::joined(pair, ",")),
          fmt::format("expected {}; quote values with a decimal comma", first.size()));
    else if (pair[ends->from].empty() || pair[ends->to].empty())
      reject_matrix(fmt::format("a region is missing in \"{:.60}\"", base::joined(pair, ",")), "");
  table.names = names_of_pairs(pairs, *ends);
  note_region_order(pairs, *ends, table);
  table.entries.assign(table.names.size(), TextRow(table.names.size()));
  for (const TextRow& pair : pairs) {
    const std::size_t from = table.names.add(pair[ends->from]),
                      to = table.names.add(pair[ends->to]);
    std::string& entry = table.entries[from][to];
    if (!entry.empty() && entry != pair[value])
      reject_matrix(fmt::format(R"(found both "{:.60}" and "{:.60}" from {} to {})", entry,
                                pair[value], table.names.shown(from), table.names.shown(to)),
                    "expected one value per direction, such as the median of the measurements");
    entry = pair[value];
  }
  return true;
}

}  // namespace consim::sim
