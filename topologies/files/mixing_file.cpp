#include "topologies/files/mixing_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/errors.h"
#include "base/file_kinds.h"
#include "base/files.h"
#include "base/npy_reader.h"
#include "base/text_table.h"
#include "topologies/files/graph_source.h"
#include "topologies/files/table_layout.h"
#include "topologies/mixing.h"

namespace consim::topologies {
namespace {

using Field = base::TextTable::Field;
using Fields = std::span<const Field>;

constexpr std::string_view kNpyStart = "\x93NUMPY";
constexpr std::string_view kHeader = "row,column,weight";
constexpr std::array<std::string_view, 3> kTriplet = {"row", "column", "weight"};

struct Weight {
  int row = 0, column = 0;
  double weight = 0;
};

class Parser {
 public:
  Parser(std::string_view text, const std::string& name, int nodes)
      : text_(text), table_(text, name), nodes_(nodes) {}

  std::vector<Weight> parse() {
    const auto is_header = [&](const base::TextTable& line) {
      return names_triplets(line.row()) && (!line.is_comment() || line.row().size() == 3);
    };
    if (table_.find_header(is_header)) {
      names_triplets(table_.row());
      const std::size_t fields = table_.row().size();
      while (table_.next()) add_triplet(table_.row(), fields);
      return std::move(weights_);
    }
    do {
      if (!table_.next()) table_.reject(text_.size(), "found no weights", allowed());
    } while (is_title());
    add_table();
    return std::move(weights_);
  }

 private:
  std::string allowed() const {
    return fmt::format("expected {0} lines of {0} numbers, or a table with the header {1}", nodes_,
                       kHeader);
  }

  // Detects the header row,column,weight, in any order and possibly next to an index column.
  bool names_triplets(Fields row) {
    for (std::size_t k = 0; k < triplet_.size(); ++k) triplet_[k] = place_of(row, kTriplet[k]);
    return std::ranges::find(triplet_, row.size()) == triplet_.end();
  }

  double number(const Field& field) const {
    if (const std::optional<double> value = table_.number(field.text)) return *value;
    table_.reject(field.offset, fmt::format("found \"{:.60}\"", field.text),
                  "expected a finite number");
  }

  int node(const Field& field) const {
    const double value = number(field);
    if (value != static_cast<double>(static_cast<std::int64_t>(std::clamp(value, -1e15, 1e15))))
      table_.reject(field.offset, fmt::format("found \"{:.60}\"", field.text),
                    "expected a node index");
    if (value < 0 || value >= nodes_)
      table_.reject(field.offset,
                    fmt::format("found node {} in a graph of {} nodes", field.text, nodes_),
                    fmt::format("expected 0 to {}", nodes_ - 1));
    return static_cast<int>(value);
  }

  void add_triplet(Fields row, std::size_t fields) {
    if (row.size() != fields)
      table_.reject(row[0].offset, fmt::format("found {} fields", row.size()),
                    fmt::format("expected {}, as in the header", fields));
    weights_.push_back({node(row[triplet_[0]]), node(row[triplet_[1]]), number(row[triplet_[2]])});
  }

  bool is_title() const {
    return !table_.is_line_of_numbers() &&
           std::ranges::all_of(table_.row().subspan(1), &std::string_view::empty, &Field::text);
  }

  // Returns whether the first row is a header, which requires that there is one row too many.
  // Numbers are labels only if they count the columns or match the labels of the rows.
  bool has_names() const {
    const Fields first = table_.row();
    const Fields labels = first.last(std::min(first.size(), static_cast<std::size_t>(nodes_)));
    const bool has_corner = first.size() > labels.size() && !table_.number(first[0].text);
    const double start = labels[0].text == "1" && (has_corner || nodes_ > 1) ? 1 : 0;
    bool counts = std::ssize(first) == nodes_ + (has_corner ? 1 : 0), has_text = false;
    for (std::size_t k = 0; k < labels.size(); ++k) {
      const std::optional<double> number = table_.number(labels[k].text);
      counts &= number == start + static_cast<double>(k);
      has_text |= !number && !labels[k].text.empty();
    }
    base::TextTable next = table_;
    const bool has_row_labels = next.next() && std::ssize(next.row()) == nodes_ + 1;
    if (!counts && (!has_text || table_.is_line_of_numbers()) &&
        (!has_row_labels || rows_of_columns(table_).empty()))
      return false;
    base::TextTable below = table_;
    int rows = 0;
    while (below.next()) ++rows;
    return rows == nodes_;
  }

  // Reads a dense matrix, whose columns are matched with its rows if they have the same labels.
  void add_table() {
    const auto width = static_cast<std::size_t>(nodes_);
    const bool has_header = has_names();
    const auto order = has_header ? rows_of_columns(table_) : std::vector<std::size_t>();
    bool more = !has_header || table_.next();
    const std::size_t extra = table_.row().size() == width + 1 ? 1 : 0;
    const bool is_matched = extra > 0 && !order.empty();
    int row = 0;
    for (; more; more = table_.next(), ++row) {
      const Fields fields = table_.row();
      if (row == nodes_)
        table_.reject(fields[0].offset, fmt::format("found more than {} lines", nodes_), allowed());
      if (fields.size() != width + extra)
        table_.reject(fields.back().offset, fmt::format("found {} numbers", fields.size() - extra),
                      allowed());
      for (std::size_t column = 0; column < width; ++column)
        if (const double weight = number(fields[column + extra]); weight != 0)
          weights_.push_back({row, static_cast<int>(is_matched ? order[column] : column), weight});
    }
    if (row < nodes_)
      table_.reject(text_.size(), fmt::format("the file ends after {} of {} lines", row, nodes_),
                    allowed());
  }

  std::string_view text_;
  base::TextTable table_;
  int nodes_;
  std::array<std::size_t, 3> triplet_ = {};  // indices of the fields row, column and weight
  std::vector<Weight> weights_;
};

// Parses a sparse matrix as written by scipy.io.mmwrite.
std::vector<Weight> parse_matrix_market(std::string_view text, const std::string& name, int nodes) {
  const GraphSource source{.text = text, .name = name, .directed = true};
  const SourceGraph matrix = read_matrix_market(source);
  if (matrix.nodes != nodes)
    source.refuse(0, fmt::format("{} rows", matrix.nodes),
                  fmt::format("expected {}, one per node", nodes));
  std::vector<Weight> weights;
  for (const SourceEdge& entry : matrix.edges) {
    if (std::isnan(entry.weight))
      source.refuse(entry.offset, "an entry without its value",
                    "expected a row, a column and a value");
    weights.push_back({entry.edge.from, entry.edge.to, entry.weight});
  }
  return weights;
}

std::vector<Weight> parse_npy(std::string_view bytes, const std::string& name, int nodes) {
  const auto read = [&](std::span<std::byte> next) {
    if (next.size() > bytes.size())
      base::refuse_file(name, "is truncated", "copy or save it again");
    std::memcpy(next.data(), bytes.data(), next.size());
    bytes.remove_prefix(next.size());
  };
  base::NpyReader array(read, {.file = name});
  if (array.shape() != std::vector<std::int64_t>{nodes, nodes})
    array.fail(fmt::format("has the shape ({})", base::NpyReader::text(array.shape())),
               fmt::format("expected {0} × {0} numbers", nodes));
  std::vector<Weight> weights;
  int row = 0, column = 0;
  for (const double weight : array.values<double>()) {
    if (!std::isfinite(weight))
      array.fail(fmt::format("row {}, column {}: {} isn't a finite number", row, column, weight));
    if (weight != 0) weights.push_back({row, column, weight});
    if (++column == nodes) column = 0, ++row;
  }
  if (!bytes.empty()) array.fail("has extra data after the array", "expected one array per file");
  return weights;
}

}  // namespace

MixingMatrix parse_mixing_matrix(std::string_view text, const std::string& name, int nodes) {
  CONSIM_ASSERT(nodes >= 1, nodes);
  std::vector<Weight> weights = text.starts_with(kNpyStart) ? parse_npy(text, name, nodes)
                                : text.starts_with("%%MatrixMarket")
                                    ? parse_matrix_market(text, name, nodes)
                                    : Parser(text, name, nodes).parse();
  std::vector<bool> own(static_cast<std::size_t>(nodes));
  for (const Weight& entry : weights)
    if (entry.row == entry.column) own[static_cast<std::size_t>(entry.row)] = true;
  for (int i = 0; i < nodes; ++i)
    if (!own[static_cast<std::size_t>(i)]) weights.push_back({i, i, 0});
  const auto place = [](const Weight& w) { return std::pair(w.row, w.column); };
  if (!std::ranges::is_sorted(weights, {}, place)) std::ranges::sort(weights, {}, place);
  std::vector<std::int64_t> row_start(static_cast<std::size_t>(nodes) + 1);
  std::vector<MixingWeight> entries;
  for (std::size_t k = 0; k < weights.size(); ++k) {
    const Weight& entry = weights[k];
    if (k > 0 && weights[k - 1].row == entry.row && weights[k - 1].column == entry.column)
      base::refuse_file(name,
                        fmt::format("row {}, column {} is given twice", entry.row, entry.column),
                        "expected each entry once");
    entries.push_back({entry.column, entry.weight});
    row_start[static_cast<std::size_t>(entry.row) + 1] = static_cast<std::int64_t>(entries.size());
  }
  return {std::move(row_start), std::move(entries)};
}

namespace {

void divide(MixingMatrix& w, bool by_columns) {
  std::vector<double> sums(static_cast<std::size_t>(w.nodes()));
  for (const bool dividing : {false, true})
    for (int i = 0; i < w.nodes(); ++i)
      for (MixingWeight& entry : w.mutable_row(i)) {
        double& sum = sums[static_cast<std::size_t>(by_columns ? entry.column : i)];
        if (dividing)
          entry.weight /= sum;
        else
          sum += entry.weight;
      }
}

// Scales rows and columns by the same factors. The self-weights absorb the remaining error.
MixingMatrix symmetric_with_exact_sums(MixingMatrix w) {
  std::vector<double> scale;
  for (int i = 0; i < w.nodes(); ++i) {
    double sum = 0;
    for (const MixingWeight& entry : w.row(i)) sum += entry.weight;
    scale.push_back(1 / std::sqrt(sum));
  }
  for (int i = 0; i < w.nodes(); ++i) {
    double rest = 1;
    for (MixingWeight& entry : w.mutable_row(i)) {
      entry.weight *=
          scale[static_cast<std::size_t>(i)] * scale[static_cast<std::size_t>(entry.column)];
      if (entry.column != i) rest -= entry.weight;
    }
    std::ranges::find(w.mutable_row(i), i, &MixingWeight::column)->weight = rest;
  }
  return w;
}

}  // namespace

std::optional<MixingMatrix> with_exact_sums(const MixingMatrix& w) {
  constexpr int kMaxPasses = 100;
  const MixingCheck check = check_mixing(w);
  const bool columns = check.max_column_sum_error <= kRoundedSums;
  if (check.max_row_sum_error > kRoundedSums ||
      (check.row_stochastic() && (!columns || check.column_stochastic())))
    return std::nullopt;
  if (check.max_asymmetry == 0) return symmetric_with_exact_sums(w);
  MixingMatrix scaled = w;
  for (int pass = 0; pass < kMaxPasses; ++pass) {
    if (columns) divide(scaled, true);
    divide(scaled, false);
    if (!columns || check_mixing(scaled).doubly_stochastic()) return scaled;
  }
  return std::nullopt;
}

MixingMatrix read_mixing_matrix(const std::string& path, int nodes) {
  try {
    std::string content = base::read_text_file(path, kMaxMixingBytes);
    if (!content.starts_with(kNpyStart)) content = base::table_text(std::move(content), path);
    return parse_mixing_matrix(content, path, nodes);
  } catch (const base::InputError&) {
    base::refuse_known_file(path, "a mixing matrix in a CSV, .npy or Matrix Market file",
                            ~base::FileKinds::kNumpy);
    throw;
  }
}

}  // namespace consim::topologies
