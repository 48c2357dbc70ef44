// Reads the table of [cluster.client_speeds] (client_config.h).
#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/joined.h"
#include "base/table.h"
#include "sim/cluster/nodes/client_config.h"

namespace consim::sim {
namespace {

using base::ColumnKind;
using base::kBandwidthColumn;
using base::kLatencyColumn;

constexpr std::size_t kMaxClientTableBytes = std::size_t{1} << 28;

// Rates a header as the column of `key`, with or without a suffix and a unit.
int client_column_rank(std::string_view header, std::string_view key, const ColumnKind& kind) {
  const base::Heading heading = kind.heading(header);
  int rank = 0;
  for (const char* suffix : {"", "bandwidth", "speed", "id"})
    rank += heading.match(std::string(key) + suffix);
  return rank;
}

int is_speed_column(std::string_view header) {
  int rank = 0;
  for (const char* key : {"step_time", "latency"})
    rank += client_column_rank(header, key, kLatencyColumn);
  for (const char* key : {"download", "upload", "bandwidth"})
    rank += client_column_rank(header, key, kBandwidthColumn);
  return rank;
}

class ClientTable {
 public:
  ClientTable(ClientSpeedsConfig& config, std::string_view text)
      : config_(config),
        table_(text, config.table.value(),
               {is_speed_column, "of speeds",
                "expected a header with step_time, latency, download, upload or bandwidth"}),
        unread_(table_.header()) {}

  void read() {
    while (table_.next()) rows_.emplace_back(table_.row().begin(), table_.row().end());
    if (const auto column = find("client", kLatencyColumn))
      sort_rows(*column);
    else
      for (std::size_t k = 0; k < unread_.size(); ++k)
        if (unread_[k].empty()) check_index(k);
    ClientProperties& columns = config_.columns;
    const ClientProperties& keys = config_.keys;
    columns.step_time.values = times("step_time", keys.step_time.any());
    columns.latency.values = times("latency", keys.latency.any());
    columns.download.values = rates("download", keys.download.any());
    columns.upload.values = rates("upload", keys.upload.any());
    if (columns == ClientProperties{})
      fields().reject(0, "the spaces in the header don't separate its columns", "expected commas");
    config_.rows = static_cast<int>(rows_.size());
    std::erase(unread_, "");
    if (!unread_.empty())
      note("these columns aren't read: " + base::joined(unread_, ", ", "\"{}\""));
    note(unit_note_);
    note(fields().ambiguity().text);
  }

 private:
  using Field = base::TextTable::Field;
  using Row = std::vector<Field>;

  const base::TextTable& fields() const { return table_.fields(); }
  void note(const std::string& text) {
    if (!text.empty()) config_.notes.push_back(text);
  }

  std::optional<std::size_t> find(std::string_view key, const ColumnKind& kind) {
    const auto rank = [&](std::string_view name) { return client_column_rank(name, key, kind); };
    const auto column = base::best_column(table_.header(), rank, key, *config_.table);
    if (column) unread_[*column].clear();
    return column;
  }

  // The labels of rows that were sorted may or may not be clients.
  void check_index(std::size_t column) const {
    for (std::size_t i = 1; i < rows_.size(); ++i) {
      const Field &before = rows_[i - 1][column], &label = rows_[i][column];
      const std::optional<double> number = fields().number(label.text);
      if (number && number == std::floor(*number) && number < fields().number(before.text))
        fields().reject(label.offset,
                        fmt::format("the unnamed index has {} after {}", label.text, before.text),
                        "name it \"client\" if it numbers the clients, or else remove it");
    }
  }

  void sort_rows(std::size_t column) {
    std::vector<Row> sorted(rows_.size());
    for (Row& row : rows_) {
      const Field id = row[column];
      const double client = fields().number(id.text).value_or(-1);
      if (client < 0 || client != std::floor(client) ||
          client >= static_cast<double>(rows_.size()) ||
          !sorted[static_cast<std::size_t>(client)].empty())
        fields().reject(id.offset, fmt::format("found the client \"{}\"", id.text),
                        fmt::format("expected each of 0 to {} once; without this column, the rows "
                                    "are the clients in order",
                                    rows_.size() - 1));
      sorted[static_cast<std::size_t>(client)] = std::move(row);
    }
    rows_ = std::move(sorted);
  }

  // A column "bandwidth" stands for the directions that have no column.
  std::vector<double> values(std::string_view key, const ColumnKind& kind, bool is_replaced) {
    std::optional<std::size_t> column = find(key, kind);
    if (!column && &kind == &kBandwidthColumn) column = find(kind.name, kind);
    std::vector<double> all;
    if (!column) return all;
    if (is_replaced) note(fmt::format("the key {} replaces its column", key));
    const std::string &header = table_.header()[*column], unit = kind.heading(header).unit;
    for (const Row& row : rows_) {
      const Field& field = row[*column];
      const std::optional<double> value =
          kind.value_of(fields().with_point(field.text), unit, &unit_note_);
      if (!value || (key == "step_time" && *value == 0))
        fields().reject(field.offset, fmt::format("found the {} \"{}\"", key, field.text),
                        value ? "expected a positive time" : kind.expected(header));
      all.push_back(*value);
    }
    return all;
  }

  std::vector<base::Duration> times(std::string_view key, bool is_replaced) {
    std::vector<base::Duration> all;
    const auto longest = static_cast<double>(base::kMaxModeledDuration.count());
    for (const double ns : values(key, kLatencyColumn, is_replaced))
      all.emplace_back(std::llround(std::min(ns, longest)));
    return all;
  }

  std::vector<base::Bandwidth> rates(std::string_view key, bool is_replaced) {
    std::vector<base::Bandwidth> all;
    for (const double rate : values(key, kBandwidthColumn, is_replaced)) all.push_back({rate});
    return all;
  }

  ClientSpeedsConfig& config_;
  base::Table table_;
  std::vector<std::string> unread_;  ///< by column; empty for those that are read
  std::vector<Row> rows_;
  std::string unit_note_;
};

}  // namespace

void read_client_table(ClientSpeedsConfig& config) {
  config.columns = {};
  config.notes.clear();
  ClientTable(config, base::read_table_file(config.table.value(), kMaxClientTableBytes)).read();
}

}  // namespace consim::sim
