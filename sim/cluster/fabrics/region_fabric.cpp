#include "sim/cluster/fabrics/region_fabric.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "base/description/tagged.h"
#include "base/errors.h"
#include "base/file_kinds.h"
#include "base/quantity.h"
#include "base/text_table.h"
#include "sim/cluster/fabrics/region_table.h"

namespace consim::sim {
namespace {

using RegionValues = std::vector<std::optional<double>>;

bool suggests_round_trips(const std::string& title) {
  const std::string text = ' ' + base::lowercase(title);
  const auto has = [&](const char* word) { return text.contains(word); };
  return has("rtt") || has(" ping") || has("round");
}

// Converts one of the two matrices of a fabric.
class RegionReader {
 public:
  /// `names` holds the regions of the other matrix, and receives those of this one if it is empty.
  RegionReader(const ColumnKind& column, RegionFabric& fabric, RegionNames& names)
      : column_(column), fabric_(fabric), names_(names) {}

  RegionValues read(const RegionMatrix& matrix, const std::optional<std::string>& unit) try {
    table_ = read_region_table(matrix, column_);
    match_regions();
    place_by_name();
    choose_unit(unit);
    for (const std::optional<std::size_t>& from : places_)
      for (const std::optional<std::size_t>& to : places_)
        values_.push_back(from && to ? entry(*from, *to) : std::nullopt);
    note(unit_note_);
    fill_gaps();
    if (is_latency() && !fabric_.round_trip &&
        std::ranges::any_of(table_.titles, suggests_round_trips))
      note(
          "the latencies are read as one-way; if they are round-trip times, set round_trip = true");
    for (const std::string& text : table_.notes) note(text);
    if (unit && !has_plain_numbers_)
      note(fmt::format("{}_unit has no effect, since all values have a unit", column_.name));
    return std::move(values_);
  } catch (const base::InputError&) {
    base::refuse_known_file(matrix.path, fmt::format("a {} matrix in a CSV file", column_.name));
    throw;
  }

 private:
  // Counts the entries that a note is about, and names the first.
  struct Tally {
    int count = 0;
    std::size_t from = 0, to = 0;
    void add(std::size_t i, std::size_t j) {
      if (count++ > 0) return;
      from = i;
      to = j;
    }
  };

  bool is_latency() const { return &column_ == &kLatencyColumn; }

  void note(const std::string& text) {
    if (!text.empty() && std::ranges::count(fabric_.notes, text) == 0)
      fabric_.notes.push_back(text);
  }

  void note(const Tally& tally, std::string_view what) {
    if (tally.count > 0)
      note(fmt::format("{} {}, such as from {} to {}", tally.count, what, names_.shown(tally.from),
                       names_.shown(tally.to)));
  }

  // Matches the regions by name if both matrices have names, and otherwise by position.
  void match_regions() {
    const std::size_t size = table_.entries.size();
    if (!names_.empty() && !table_.names.empty()) {
      for (std::size_t i = 0; i < names_.size(); ++i)
        places_.push_back(table_.names.find(names_[i]));
      for (std::size_t i = 0; i < size; ++i)
        if (!names_.find(table_.names[i]))
          return note(fmt::format("regions that have no latencies aren't used, such as {}",
                                  table_.names.shown(i)));
      return;
    }
    if (fabric_.regions > 0 && fabric_.regions != static_cast<int>(size))
      reject_matrix(fmt::format("found {} regions", size),
                    fmt::format("expected {}, as in the latency matrix", fabric_.regions));
    fabric_.regions = static_cast<int>(size);
    if (names_.empty()) names_ = table_.names;
    table_.names = names_;
    for (std::size_t i = 0; i < size; ++i) places_.emplace_back(i);
  }

  // Skips unknown names, which check_placement reports.
  void place_by_name() {
    if (fabric_.placed_in.empty()) return;
    fabric_.placement.clear();
    for (const std::string& name : fabric_.placed_in)
      if (const auto region = names_.find(name))
        fabric_.placement.push_back(static_cast<int>(*region));
  }

  // The key overrides a doubtful unit. A comment gives the unit only if nothing else does.
  void choose_unit(const std::optional<std::string>& key) {
    const auto is_certain = [&] { return !unit_.empty() && !base::read_unit(unit_).is_doubtful; };
    for (const std::string& title : table_.titles)
      if (const std::string unit = unit_of_title(title, column_); !unit.empty() && !is_certain())
        unit_ = unit;
    if (key && is_certain() && column_.value_of("1", *key) != column_.value_of("1", unit_))
      reject_matrix(
          fmt::format("the file's unit is {}, but {}_unit is {}", unit_, column_.name, *key),
          "expected the same unit");
    unit_ = key.value_or(unit_.empty() ? unit_of_title(table_.comment, column_) : unit_);
  }

  // Returns nullopt for an entry that wasn't measured.
  std::optional<double> entry(std::size_t from, std::size_t to) {
    const std::string& text = table_.entries[from][to];
    if (is_missing_entry(text) ||
        (from == to && (base::lowercase(text) == "inf" || base::lowercase(text) == "x")))
      return std::nullopt;
    const std::optional<base::NumberAndUnit> number = base::split_number_and_unit(text);
    const bool is_plain = number && number->unit.empty();
    if (number && number->value <= 0 && !is_region_name(text) &&
        (number->value == -1 || (number->value == 0 && !is_latency())))
      return std::nullopt;
    has_plain_numbers_ |= is_plain;
    if (is_plain && number->value == 0) return 0;
    const std::optional<double> value = column_.value_of(text, unit_, &unit_note_);
    constexpr double kMaxNanoseconds = 3600e9;
    if (value && (!is_latency() || *value <= kMaxNanoseconds)) return value;
    std::string allowed(value ? "expected at most 1 h" : column_.allowed);
    if (is_plain && unit_.empty()) {
      allowed = "expected a unit after each number";
      for (const std::string& title : table_.titles)
        if (!column_.heading(title).unread.empty()) allowed = column_.expected(title);
      allowed += fmt::format(", or the key {}_unit", column_.name);
    }
    if (number && number->unit.find_first_of(".,") == 0)
      allowed = base::TextTable::Ambiguity::kAllowed;
    reject_matrix(fmt::format("found \"{:.60}\" from {} to {}", text, table_.names.shown(from),
                              table_.names.shown(to)),
                  allowed);
  }

  // Completes the entries between regions that hold hosts.
  void fill_gaps() {
    const std::size_t size = places_.size();
    std::vector<std::size_t> used;
    for (std::size_t i = 0; i < size; ++i) {
      if (!fabric_.placement.empty() &&
          std::ranges::count(fabric_.placement, static_cast<int>(i)) == 0)
        continue;
      if (!places_[i])
        reject_matrix(fmt::format("the region {} is missing", names_.shown(i)),
                      "expected the same names as in the latency matrix");
      used.push_back(i);
    }
    Tally missing, replaced, zeros;
    for (const std::size_t from : used)
      for (const std::size_t to : used) {
        std::optional<double>& value = values_[from * size + to];
        const std::optional<double> opposite = values_[to * size + from];
        if (from == to || value > 0.0) continue;
        if (!value && !opposite) reject_gap(from, to);
        (!value ? missing : opposite > 0.0 ? replaced : zeros).add(from, to);
        value = opposite.value_or(0);
      }
    // The other pairs carry no messages, but a checkpoint's fingerprint covers them.
    for (std::size_t i = 0; i < values_.size(); ++i)
      if (!values_[i]) values_[i] = values_[i % size * size + i / size];
    note(missing,
         fmt::format("missing {} values are taken from the opposite direction", column_.name));
    note(replaced, "latencies of 0 count as unmeasured and are taken from the opposite direction");
    if (std::ranges::any_of(values_, [](const std::optional<double>& one) { return one > 0.0; }))
      note(zeros, "latencies between regions stay 0, although that may mean unmeasured");
  }

  [[noreturn]] void reject_gap(std::size_t from, std::size_t to) const {
    reject_matrix(fmt::format("the {} between {} and {} is missing in both directions",
                              column_.name, names_.shown(from), names_.shown(to)),
                  fmt::format("{}, or a placement without one of these regions", column_.allowed));
  }

  const ColumnKind& column_;
  RegionFabric& fabric_;
  RegionNames& names_;
  RegionTable table_;
  std::vector<std::optional<std::size_t>> places_;  // index in table_ of each region of the fabric
  std::string unit_, unit_note_;
  RegionValues values_;
  bool has_plain_numbers_ = false;
};

bool check_region_keys(const RegionFabric& fabric, const description::Given& given) {
  if (!fabric.latency && !fabric.bandwidth)
    return given.refuse("latency", "missing", "expected a matrix of latency, of bandwidth or both");
  const std::pair<const char*, bool> of_latency[] = {
      {"latency_unit", fabric.latency_unit.has_value()}, {"round_trip", fabric.round_trip}};
  for (const auto& [key, is_set] : of_latency)
    if (is_set && !fabric.latency) return given.refuse(key, "requires a latency matrix");
  const std::pair<const char*, bool> of_bandwidth[] = {
      {"bandwidth_unit", fabric.bandwidth_unit.has_value()}, {"shared", fabric.shared}};
  for (const auto& [key, is_set] : of_bandwidth)
    if (is_set && !fabric.bandwidth) return given.refuse(key, "requires a bandwidth matrix");
  return true;
}

bool check_placement(const RegionFabric& fabric, const RegionNames& names,
                     const description::Given& given) {
  for (const std::string& name : fabric.placed_in)
    if (!names.find(name))
      return given.refuse("placement", fmt::format("no region is named \"{:.60}\"", name),
                          names.empty() ? "expected row indices, since the matrices have no names"
                                        : "expected " + description::one_of_text(fabric.names));
  for (const int region : fabric.placement)
    if (region >= fabric.regions)
      return given.refuse("placement", fmt::format("found region {}", region),
                          fmt::format("expected 0 to {}", fabric.regions - 1));
  return true;
}

bool read_regions(RegionFabric& fabric, const description::Given& given) {
  if (!check_region_keys(fabric, given)) return false;
  if (!given.opens_files()) return true;
  fabric.regions = 0;
  fabric.nanoseconds = fabric.bytes_per_second = {};
  fabric.notes.clear();
  RegionNames names;
  std::string key = "latency";
  try {
    if (fabric.latency)
      fabric.nanoseconds =
          RegionReader(kLatencyColumn, fabric, names).read(*fabric.latency, fabric.latency_unit);
    key = "bandwidth";
    if (fabric.bandwidth)
      fabric.bytes_per_second = RegionReader(kBandwidthColumn, fabric, names)
                                    .read(*fabric.bandwidth, fabric.bandwidth_unit);
  } catch (const base::InputError& error) {
    base::Problem problem = error.problems().front();
    const auto& matrix = key == kLatencyColumn.name ? fabric.latency : fabric.bandwidth;
    if (problem.file.empty()) problem.file = matrix.value().path;
    return given.refuse(key, to_string(problem));
  }
  for (std::optional<double>& latency : fabric.nanoseconds)
    if (latency && fabric.round_trip) *latency /= 2;
  fabric.names.clear();
  for (std::size_t region = 0; region < names.size(); ++region)
    fabric.names.push_back(names[region]);
  return check_placement(fabric, names, given);
}

// Reads a list of indices into `placement`, and a list of names into `placed_in`.
description::Format<RegionFabric> placement_format() {
  using namespace description;
  const auto indices = list_of(integer<int>(0, kMaxRegions - 1));
  const auto names = list_of(any_text());
  const std::string allowed = "a list of region names, or of row indices from 0";
  const auto read = [=](const Value& value, const At& at, RegionFabric& out) {
    const Array* list = value.get<Array>();
    if (list == nullptr) return at.unexpected(value, allowed);
    out.placed_in.clear();
    return !list->empty() && list->front().get<std::string>() != nullptr
               ? names.read(value, at, out.placed_in)
               : indices.read(value, at, out.placement);
  };
  const auto write = [=](const RegionFabric& fabric) {
    return fabric.placed_in.empty() ? indices.write(fabric.placement)
                                    : names.write(fabric.placed_in);
  };
  return {allowed, [=] { return either_schema(indices.schema(), names.schema()); }, read, write};
}

description::Format<std::string> region_entry_format() {
  using namespace description;
  const auto read = [](const Value& value, const At&) -> std::optional<std::string> {
    if (const auto* whole = value.get<std::int64_t>()) return std::to_string(*whole);
    if (const auto* real = value.get<double>())
      return std::isnan(*real) ? "" : fmt::format("{}", *real);
    const auto* text = value.get<std::string>();
    return text == nullptr ? std::nullopt : std::optional(*text);
  };
  const auto write = [](const std::string& text) {
    const std::optional<double> plain = plain_entry(text);
    return plain ? Value{*plain, {}} : Value{text, {}};
  };
  return plain_format<std::string>({"a number, or a string with a number and a unit",
                                    either_schema(number({}).schema(), any_text().schema())},
                                   read, write);
}

description::Format<RegionMatrix> region_matrix_format() {
  using namespace description;
  const std::string allowed = "the path of a CSV file, or a list of rows";
  const auto file = path(allowed);
  const auto rows = list_of(list_of(region_entry_format()));
  const auto read = [=](const Value& value, const At& at, RegionMatrix& out) {
    return value.get<Array>() != nullptr ? rows.read(value, at, out.rows)
                                         : file.read(value, at, out.path);
  };
  const auto write = [=](const RegionMatrix& matrix) {
    if (!matrix.path.empty()) return file.write(matrix.path);
    // As numbers, labels such as "1.10" would lose their spelling.
    return (has_region_labels(matrix.rows) ? list_of(list_of(any_text())) : rows)
        .write(matrix.rows);
  };
  return {allowed, [=] { return either_schema(file.schema(), rows.schema()); }, read, write};
}

description::Format<std::optional<std::string>> region_unit_format(const TextRow& units) {
  std::vector<std::pair<std::string, std::string>> options;
  for (const std::string& unit : units) options.emplace_back(unit, unit);
  return description::optional(description::choice(options), "from the matrix");
}

}  // namespace

RegionValues RegionFabric::used(const RegionValues& all) const {
  if (placement.empty() || all.empty()) return all;
  const std::set<std::size_t> with_hosts(placement.begin(), placement.end());
  RegionValues entries;
  for (const std::size_t from : with_hosts)
    for (const std::size_t to : with_hosts)
      entries.push_back(all[from * static_cast<std::size_t>(regions) + to]);
  return entries;
}

description::Part<RegionFabric> RegionFabric::part() {
  using namespace description;
  const auto matrix = optional(region_matrix_format(), "from the link");
  Fields<RegionFabric> keys;
  keys.add(&RegionFabric::latency, matrix,
           {.name = "latency", .doc = "matrix of latencies, from the row's region to the column's"})
      .add(&RegionFabric::bandwidth, matrix,
           {.name = "bandwidth",
            .doc = "matrix of bandwidths, from the row's region to the column's"})
      .add(&RegionFabric::latency_unit, region_unit_format({"ms", "us", "s"}),
           {.name = "latency_unit", .doc = "unit of the plain numbers in `latency`"})
      .add(&RegionFabric::bandwidth_unit,
           region_unit_format({"Mbit/s", "Gbit/s", "MB/s", "GB/s", "bit/s", "B/s"}),
           {.name = "bandwidth_unit", .doc = "unit of the plain numbers in `bandwidth`"})
      .add(&RegionFabric::round_trip, flag(),
           {.name = "round_trip",
            .doc = "whether `latency` holds round-trip times, which are halved"})
      .add(&RegionFabric::shared, flag(),
           {.name = "shared",
            .doc = "whether all messages from one region to another share the bandwidth; otherwise "
                   "it limits each message"})
      .add([](RegionFabric& whole) -> RegionFabric& { return whole; }, placement_format(),
           {.name = "placement",
            .doc = "region of each host",
            .default_text = "consecutive blocks of nearly equal size"})
      .check(read_regions);
  return {"regions", "matrices of latency and bandwidth between regions", keys};
}

}  // namespace consim::sim
