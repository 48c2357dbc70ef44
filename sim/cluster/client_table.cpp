// Reads the table of [cluster.client_speeds] (client_config.h).
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>
#include <utility>

#include "base/errors.h"
#include "base/joined.h"
#include "base/text_table.h"
#include "sim/cluster/client_config.h"
#include "sim/cluster/fabrics/fabric_file.h"
#include "sim/cluster/fabrics/link_units.h"

namespace consim::sim {
namespace {

constexpr std::size_t kMaxClientTableBytes = std::size_t{1} << 28;

class ClientTable {
 public:
  explicit ClientTable(ClientSpeedsConfig& config)
      : config_(config),
        text_(base::read_table_file(config.table.value(), kMaxClientTableBytes)),
        table_(text_) {}

  void read() {
    if (table_.next()) header_.assign(table_.row().begin(), table_.row().end());
    read_rows();
    is_read_.resize(header_.size());
    sort_rows();
    ClientProperties& columns = config_.columns;
    const ClientProperties& keys = config_.keys;
    columns.step_time.values = times("step_time", keys.step_time.any());
    columns.latency.values = times("latency", keys.latency.any());
    columns.download.values = rates("download", keys.download.any());
    columns.upload.values = rates("upload", keys.upload.any());
    if (columns == ClientProperties{})
      reject(0, "has no column of speeds",
             "expected a header with step_time, latency, download, upload or bandwidth, and a row "
             "for each client");
    config_.rows = static_cast<int>(rows_.size());
    std::vector<std::string> unread;
    for (std::size_t i = 0; i < header_.size(); ++i)
      if (!is_read_[i] && !header_[i].text.empty())
        unread.push_back(fmt::format("\"{}\"", header_[i].text));
    if (!unread.empty()) note("these columns aren't read: " + base::joined(unread, ", "));
    const base::TextTable::Ambiguity& doubt = table_.ambiguity();
    if (doubt.is_error) reject(doubt.offset, doubt.text, doubt.kAllowed);
    note(doubt.text);
  }

 private:
  using Field = base::TextTable::Field;
  using Row = std::vector<Field>;

  [[noreturn]] void reject(std::size_t offset, std::string what, std::string allowed) const {
    const auto [line, column] = base::place_in(text_, offset);
    throw base::InputError(base::Problem{.file = *config_.table,
                                         .line = line,
                                         .column = column,
                                         .what = std::move(what),
                                         .allowed = std::move(allowed)});
  }
  void note(const std::string& text) {
    if (!text.empty() && std::ranges::count(config_.notes, text) == 0)
      config_.notes.push_back(text);
  }

  // Returns a text in lowercase, without spaces, underscores, hyphens and brackets.
  static std::string bare(std::string_view text) {
    std::string name = lowercase_name(text);
    std::erase_if(
        name, [](char c) { return std::string_view(" _-()[]").find(c) != std::string_view::npos; });
    return name;
  }

  // Returns the column whose header is `name`, with or without a suffix and a unit.
  std::optional<std::size_t> find(std::string_view name, const LinkColumn& kind) {
    std::optional<std::size_t> found;
    for (std::size_t i = 0; i < header_.size(); ++i) {
      const std::string_view text = header_[i].text;
      const std::string header = bare(text), unit = bare(kind.unit_in(text));
      const std::string title = bare(text.substr(0, text.find_first_of("([")));
      const auto matches = [&](const char* suffix) {
        const std::string stem = bare(name) + suffix;
        return title == stem || header == stem + unit || header == (stem + "in").append(unit);
      };
      if (std::ranges::none_of(std::array{"", "bandwidth", "speed", "id"}, matches)) continue;
      if (found)
        reject(header_[i].offset,
               fmt::format(R"(both "{}" and "{}" give the {})", header_[*found].text,
                           header_[i].text, name),
               "expected one of them");
      is_read_[found.emplace(i)] = true;
    }
    return found;
  }

  // The spaces in a single column, as in "5 ms" or "step time", look like separators.
  void read_rows() {
    while (table_.next()) rows_.emplace_back(table_.row().begin(), table_.row().end());
    const bool is_one_column = table_.separator() == ' ' && !rows_.empty() &&
                               std::min(header_.size(), rows_.front().size()) == 1;
    const auto join = [&](Row& row) {
      if (!is_one_column || row.size() == 1) return;
      const std::size_t begin = row.front().offset,
                        end = row.back().offset + row.back().text.size();
      row = {{std::string_view(text_).substr(begin, end - begin), begin}};
    };
    join(header_);
    for (Row& row : rows_)
      if (join(row); row.size() != header_.size())
        reject(row.front().offset, fmt::format("found {} fields", row.size()),
               fmt::format("expected {}, as in the header", header_.size()));
  }

  // Sorts the rows by the column "client", if there is one.
  void sort_rows() {
    const std::optional<std::size_t> column = find("client", kLatencyColumn);
    if (!column) return;
    std::vector<Row> sorted(rows_.size());
    for (Row& row : rows_) {
      const Field id = row[*column];
      const double client = table_.number(id.text).value_or(-1);
      if (client < 0 || client != std::floor(client) ||
          client >= static_cast<double>(rows_.size()) ||
          !sorted[static_cast<std::size_t>(client)].empty())
        reject(id.offset, fmt::format("found the client \"{}\"", id.text),
               fmt::format("expected each of 0 to {} once; without this column, the rows are the "
                           "clients in order",
                           rows_.size() - 1));
      sorted[static_cast<std::size_t>(client)] = std::move(row);
    }
    rows_ = std::move(sorted);
  }

  std::vector<double> values(std::optional<std::size_t> column, const LinkColumn& kind,
                             std::string_view key, bool is_replaced) {
    std::vector<double> all;
    if (!column) return all;
    if (is_replaced) note(fmt::format("the key {} replaces its column", key));
    const std::string unit = kind.unit_in(header_[*column].text);
    note(note_on_unit(unit));
    for (const Row& row : rows_) {
      const Field& field = row[*column];
      const std::optional<double> value = kind.value_of(table_.with_point(field.text), unit);
      if (!value || *value < (key == "step_time" ? 1 : 0))
        reject(field.offset, fmt::format("found the {} \"{}\"", key, field.text),
               fmt::format("{}, or a positive number with its unit in the header", kind.allowed));
      note(note_on_unit(unit_of_value(field.text)));
      all.push_back(*value);
    }
    return all;
  }

  std::vector<base::Duration> times(std::string_view key, bool is_replaced) {
    std::vector<base::Duration> all;
    const auto longest = static_cast<double>(base::kMaxModeledDuration.count());
    for (const double ns : values(find(key, kLatencyColumn), kLatencyColumn, key, is_replaced))
      all.emplace_back(std::llround(std::min(ns, longest)));
    return all;
  }

  // A column "bandwidth" stands for the directions that have no column.
  std::vector<base::Bandwidth> rates(std::string_view key, bool is_replaced) {
    std::optional<std::size_t> column = find(key, kBandwidthColumn);
    if (!column) column = find("bandwidth", kBandwidthColumn);
    std::vector<base::Bandwidth> all;
    for (const double rate : values(column, kBandwidthColumn, key, is_replaced))
      all.push_back({rate});
    return all;
  }

  ClientSpeedsConfig& config_;
  std::string text_;
  base::TextTable table_;
  Row header_;
  std::vector<Row> rows_;
  std::vector<bool> is_read_;  ///< by column
};

}  // namespace

void read_client_table(ClientSpeedsConfig& config) {
  config.columns = {};
  config.notes.clear();
  ClientTable(config).read();
}

}  // namespace consim::sim
