// Tables of results as text, Markdown, LaTeX and CSV.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>
#include <locale>

#include "analysis/aligned_text.h"
#include "analysis/latex_text.h"
#include "analysis/result_table.h"
#include "analysis/svg.h"
#include "base/check.h"
#include "base/printable.h"
#include "base/quantity.h"
#include "base/text_table.h"

namespace consim::analysis {
namespace {

constexpr const char* kNothing = "-";

/// The notation of an output format.
struct Symbols {
  std::string_view plus_minus;
  std::string_view before, after;                 // delimiters around a number
  std::function<std::string(std::string)> power;  // formats exponents, as in 1e-05
  std::function<std::string(std::string)> escape;
  std::function<std::string(std::string)> bold = {};  // null: don't highlight the best
};

/// Formats the numbers of a column: "2.50 ± 0.71", "1.217 GB ± 1.5 MB".
struct Form {
  NumberStyle style;
  std::optional<int> decimals;  ///< shared by all cells; empty: use style.digits

  std::string number(double value) const {
    if (style.bytes) return base::bytes_text(value);
    const double shown = style.percent ? 100 * value : value;
    return decimals ? fmt::format("{:.{}f}", shown, *decimals)
                    : fmt::format("{:.{}g}", shown, style.digits);
  }
  std::string deviation(double value) const {
    if (value == 0 && !style.percent) return "0";
    if (style.bytes) return base::bytes_text(value, 2);
    return decimals ? number(value) : fmt::format("{:.2g}", value);
  }
};

// Chooses the decimals that give the smallest deviation two digits, without exceeding the style's
// digits for any mean. Returns nothing if the means differ too much in magnitude.
std::optional<int> common_decimals(const ResultTable& table, std::size_t column,
                                   const NumberStyle& style) {
  if (style.percent) return 2;
  double deviation = std::numeric_limits<double>::infinity(), least = deviation, most = 0;
  for (const ResultTable::Row& row : table.rows) {
    const TableCell& cell = row.cells[column];
    if (cell.deviation.value_or(0) > 0) deviation = std::min(deviation, *cell.deviation);
    if (cell.mean.value_or(0) == 0) continue;
    least = std::min(least, std::abs(*cell.mean));
    most = std::max(most, std::abs(*cell.mean));
  }
  constexpr double kSimilar = 100;
  if (style.bytes || !std::isfinite(deviation) || !(most <= kSimilar * least)) return {};
  const auto place = [](double value) { return static_cast<int>(std::floor(std::log10(value))); };
  const int decimals = std::min(1 - place(deviation), style.digits - 1 - place(most));
  constexpr int kMaxDecimals = 5;
  if (decimals < 0 || decimals > kMaxDecimals) return {};
  return decimals;
}

// Formats the run count and any excluded runs: "2, 1 diverged".
std::string counts(const TableCell& cell) {
  std::string text = fmt::format("{}", cell.runs);
  for (const TableCell::Ended& ended : cell.ended)
    text += fmt::format(", {} {}", ended.runs, ended.outcome);
  if (cell.without > 0) text += fmt::format(", {} without", cell.without);
  return text;
}

/// Returns the run count if all nonempty cells share it, so that the caption can state it once.
std::optional<std::int64_t> runs_of_each(const ResultTable& table) {
  std::optional<std::int64_t> common;
  for (const ResultTable::Row& row : table.rows)
    for (const TableCell& cell : row.cells) {
      if (cell == TableCell{}) continue;
      if (!cell.ended.empty() || cell.without > 0 || common.value_or(cell.runs) != cell.runs)
        return std::nullopt;
      common = cell.runs;
    }
  return common;
}

std::string difference_text(const TableCell& cell, const Form& form, const Symbols& symbols) {
  if (!cell.difference) return "";
  const double mean = cell.difference->mean;
  std::string text = fmt::format(", {}{}{}{}", symbols.before, mean < 0 ? "-" : "+",
                                 symbols.power(form.number(std::abs(mean))), symbols.after);
  if (cell.difference->p)
    text += fmt::format(", {}p = {}{}", symbols.before,
                        symbols.power(fmt::format("{:.2g}", *cell.difference->p)), symbols.after);
  return text;
}

/// Writes the cells of one table in one format.
class CellWriter {
 public:
  CellWriter(const ResultTable& table, Styles styles, const Symbols& symbols)
      : table_(table), symbols_(symbols) {
    CONSIM_ASSERT(!styles.empty());
    has_counts_ = !symbols.bold || !runs_of_each(table);
    has_scores_ = std::ranges::any_of(
        styles, [](const NumberStyle& style) { return style.better != Better::kNeither; });
    for (std::size_t i = 0; i < table.columns.size(); ++i) {
      const NumberStyle& style = styles[std::min(i, styles.size() - 1)];
      forms_.push_back({style, common_decimals(table, i, style)});
      best_.push_back(best_of(i));
    }
  }

  std::string text(const TableCell& cell, std::size_t column) const {
    if (!cell.text.empty())
      return symbols_.escape(base::printable(cell.text)) + (cell.marked ? "*" : "");
    if (!cell.mean && cell.ended.empty() && cell.without == 0) return kNothing;
    if (!cell.mean) return fmt::format("{} ({})", kNothing, counts(cell));
    const Form& form = forms_[column];
    const std::string mean = form.number(*cell.mean);
    std::string text(symbols_.before);
    text += mean == best_[column] ? symbols_.bold(symbols_.power(mean)) : symbols_.power(mean);
    if (cell.deviation)
      text += fmt::format(" {} {}", symbols_.plus_minus,
                          symbols_.power(form.deviation(*cell.deviation)));
    text += symbols_.after;
    if (has_counts_) text += fmt::format(" ({})", counts(cell));
    const bool is_compared = form.style.better != Better::kNeither || !has_scores_;
    return text + (cell.marked ? "*" : "") +
           (is_compared ? difference_text(cell, form, symbols_) : "");
  }

 private:
  // Returns the best value as formatted, so that visible ties are all bold; "" if there is none.
  std::string best_of(std::size_t column) const {
    const Form& form = forms_[column];
    if (!symbols_.bold || form.style.better == Better::kNeither) return "";
    std::vector<double> means;
    for (const ResultTable::Row& row : table_.rows)
      if (row.cells[column].mean) means.push_back(*row.cells[column].mean);
    if (means.size() < 2) return "";
    const auto [least, most] = std::ranges::minmax(means);
    if (form.number(least) == form.number(most)) return "";
    return form.number(form.style.better == Better::kMore ? most : least);
  }

  const ResultTable& table_;
  const Symbols& symbols_;
  bool has_counts_;
  bool has_scores_;                ///< if so, only score columns show differences
  std::vector<Form> forms_;        ///< by column
  std::vector<std::string> best_;  ///< by column
};

using Lines = std::vector<std::vector<std::string>>;

Lines lines_of(const ResultTable& table, Styles styles, const Symbols& symbols) {
  const CellWriter writer(table, styles, symbols);
  const auto label = [&](const std::string& text) { return symbols.escape(base::printable(text)); };
  Lines lines = {{label(table.corner)}};
  for (const std::string& column : table.columns) lines[0].push_back(label(column));
  for (const ResultTable::Row& row : table.rows) {
    lines.push_back({label(row.label)});
    for (std::size_t i = 0; i < row.cells.size(); ++i)
      lines.back().push_back(writer.text(row.cells[i], i));
  }
  return lines;
}

// Returns the caption.
std::string explained(const ResultTable& table, const Symbols& symbols) {
  const std::optional<std::int64_t> runs = runs_of_each(table);
  std::string text = table.shown.empty() ? "" : symbols.escape(base::printable(table.shown)) + ": ";
  if (!runs)
    text += fmt::format("mean {}{}{} standard deviation (number of runs).", symbols.before,
                        symbols.plus_minus, symbols.after);
  else if (*runs == 1)
    text += "one run per cell.";
  else
    text += fmt::format("mean {}{}{} standard deviation of {} runs.", symbols.before,
                        symbols.plus_minus, symbols.after, *runs);
  text.front() = std::toupper(text.front(), std::locale::classic());
  const auto is_marked = [](const ResultTable::Row& row) {
    return std::ranges::any_of(row.cells, &TableCell::marked);
  };
  if (std::ranges::any_of(table.rows, is_marked))
    text +=
        " A star marks results whose hyperparameters were tuned to the edge of the search grid.";
  if (table.baseline.empty()) return text;
  return fmt::format("{} Differences and p-values are relative to {}, over common seeds.", text,
                     symbols.escape(base::printable(table.baseline)));
}

std::string same(std::string text) { return text; }

// Escapes "|", which would end the cell.
std::string markdown_escaped(std::string text) {
  for (std::size_t at = 0; (at = text.find_first_of("|<*`\\", at)) != std::string::npos; at += 2)
    text.insert(at, 1, '\\');
  return text;
}

// 9.9e-05 -> 9.9 \cdot 10^{-5}, 2 GB -> 2\,\mathrm{GB}
std::string latex_power(std::string number) {
  if (const std::size_t blank = number.find(' '); blank != std::string::npos)
    return fmt::format("{}\\,\\mathrm{{{}}}", number.substr(0, blank), number.substr(blank + 1));
  const std::size_t at = number.find('e');
  if (at == std::string::npos) return number;
  const int exponent = std::stoi(number.substr(at + 1));
  return fmt::format("{} \\cdot 10^{{{}}}", number.substr(0, at), exponent);
}

std::string full(const std::optional<double>& value) {
  return value ? fmt::format("{}", *value) : "";
}

}  // namespace

NumberStyle style_of(const Quantity& quantity) {
  return {
      .percent = is_fraction(quantity), .bytes = is_bytes(quantity), .better = better(quantity)};
}

std::vector<std::vector<std::string>> to_cells(const ResultTable& table, Styles styles) {
  return lines_of(table, styles, {"±", "", "", same, same});
}

std::string to_text(const ResultTable& table, Styles styles) {
  const std::string title = table.shown.empty() ? "" : base::printable(table.shown) + '\n';
  return title + aligned(to_cells(table, styles));
}

std::string to_markdown(const ResultTable& table, Styles styles) {
  const auto bold = [](const std::string& text) { return "**" + text + "**"; };
  const Symbols symbols{"±", "", "", same, markdown_escaped, bold};
  const Lines lines = lines_of(table, styles, symbols);
  std::string text;
  for (std::size_t k = 0; k < lines.size(); ++k) {
    for (const std::string& cell : lines[k]) text += "| " + cell + " ";
    text += "|\n";
    if (k > 0) continue;
    for (std::size_t i = 0; i < lines[0].size(); ++i) text += i == 0 ? "|---|" : "---:|";
    text += '\n';
  }
  return text + "\n" + explained(table, symbols) + "\n";
}

std::string to_latex(const ResultTable& table, Styles styles) {
  const auto bold = [](const std::string& text) { return "\\mathbf{" + text + "}"; };
  const Symbols symbols{"\\pm", "$", "$", latex_power, latex_escaped, bold};
  const Lines lines = lines_of(table, styles, symbols);
  std::string text = fmt::format(
      "% "
      "\\usepackage{{booktabs}}\n\\begin{{table}}\n\\centering\n\\caption{{{}}}\n\\begin{{tabular}}"
      "{{l{}}}\n\\toprule\n",
      explained(table, symbols), std::string(table.columns.size(), 'r'));
  for (std::size_t k = 0; k < lines.size(); ++k) {
    for (std::size_t i = 0; i < lines[k].size(); ++i) text += (i == 0 ? "" : " & ") + lines[k][i];
    text += k == 0 ? " \\\\\n\\midrule\n" : " \\\\\n";
  }
  return text + "\\bottomrule\n\\end{tabular}\n\\end{table}\n";
}

std::string to_csv(const ResultTable& table) {
  const bool compares = !table.baseline.empty();
  std::string text = "row,column,mean,standard_deviation,runs,missing,ended";
  text += compares ? ",difference,seeds,p\n" : "\n";
  for (const ResultTable::Row& row : table.rows)
    for (std::size_t i = 0; i < row.cells.size(); ++i) {
      const TableCell& cell = row.cells[i];
      std::string ended;
      for (const TableCell::Ended& one : cell.ended)
        ended += fmt::format("{}{} {}", ended.empty() ? "" : "; ", one.runs, one.outcome);
      text += fmt::format("{},{},{},{},{},{},{}", base::csv_field(row.label),
                          base::csv_field(table.columns[i]),
                          cell.text.empty() ? full(cell.mean) : base::csv_field(cell.text),
                          full(cell.deviation), cell.runs, cell.without, base::csv_field(ended));
      if (compares && cell.difference)
        text += fmt::format(",{},{},{}", cell.difference->mean, cell.difference->seeds,
                            full(cell.difference->p));
      else if (compares)
        text += ",,,";
      text += '\n';
    }
  return text;
}

}  // namespace consim::analysis
