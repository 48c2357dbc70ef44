// The script that matplotlib_script() writes: the data, followed by the plotting code.
#include <fmt/format.h>

#include <array>
#include <boost/algorithm/string/replace.hpp>
#include <nlohmann/json.hpp>
#include <string_view>

#include "analysis/chart.h"
#include "analysis/chart_layout.h"
#include "base/joined.h"

namespace consim::analysis {
namespace {

// Quotes text as a Python string literal, whose escapes include those of JSON.
std::string literal(const std::string& words) {
  return nlohmann::json(words).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

// Also escapes dollar signs, which matplotlib would parse as math.
std::string shown(const std::string& words) {
  return literal(boost::replace_all_copy(words, "$", "\\$"));
}

std::string list(const std::vector<std::string>& words) {
  std::vector<std::string> literals;
  for (const std::string& one : words) literals.push_back(shown(one));
  return fmt::format("[{}]", base::joined(literals, ", "));
}

std::string text_of(const Axis& axis) {
  return fmt::format("({}, {}, {}, {})", shown(axis.label),
                     axis.logarithmic ? "\"log\"" : "\"linear\"", axis.bytes ? "True" : "False",
                     list(axis.names));
}

std::string script_styles(std::size_t count) {
  constexpr std::array kLineStyles = {"-", "--", ":"};
  constexpr std::string_view kShapes = "os^Dv";
  std::string text = "STYLES = [  # for each label: color, line style, marker, hollow\n";
  for (std::size_t i = 0; i < count; ++i) {
    const SeriesStyle style = series_style(i);
    text += fmt::format("    (\"{}\", \"{}\", \"{}\", {}),\n", style.colour,
                        kLineStyles[static_cast<std::size_t>(style.dashes)],
                        kShapes[static_cast<std::size_t>(style.marker.shape)],
                        style.marker.hollow ? "True" : "False");
  }
  return text + "]\n";
}

std::string script_legend(const Legend& legend) {
  return fmt::format(
      "LEGEND = {}\nLEGEND_HEIGHT = {:g}\n"
      "LEGEND_STYLE = dict(ncols={}, fontsize={:g}, handlelength={:g}, handletextpad={:g}, "
      "columnspacing={:g})\n",
      list(legend.texts), legend.height, legend.columns, legend.font, Legend::kHandle, Legend::kPad,
      Legend::kColumnGap);
}

std::string script_curves(const Chart& chart, const ChartLayout& layout) {
  std::string text = "CURVES = [  # row, column, label, x, y, low, high, left, right, marked\n";
  auto marked = layout.marked.begin();
  for (std::size_t panel = 0; panel < chart.curves.size(); ++panel)
    for (const Curve& curve : chart.curves[panel]) {
      text += fmt::format("    ({}, {}, {},\n", panel / chart.columns.size(),
                          panel % chart.columns.size(), shown(curve.label));
      for (const auto* values :
           {&curve.x, &curve.y, &curve.low, &curve.high, &curve.left, &curve.right})
        text += fmt::format("     [{}],\n", base::joined(*values, ", "));
      text += fmt::format("     [{}]),\n", base::joined(*marked++, ", "));
    }
  return text + "]\n";
}

std::string script_guides(const Chart& chart) {
  std::string text = fmt::format(
      "BAND, MARK = {}, {}\nGUIDES = [  # for each panel: a band of y (low, middle, high), an x\n",
      shown(chart.band_label), shown(chart.mark_label));
  for (const auto& [band, mark] : chart.guides)
    text += fmt::format(
        "    ({}, {}),\n",
        band ? fmt::format("({}, {}, {})", band->low, band->middle, band->high) : "None",
        mark ? fmt::format("{}", *mark) : "None");
  return text + "]\n";
}

constexpr const char* kDrawing = R"(
pyplot.rcParams.update({"font.size": 8, "pdf.fonttype": 42, "axes.spines.top": False,
                        "axes.spines.right": False})
figure, panels = pyplot.subplots(len(ROWS), len(COLUMNS), sharex=SHARE_X, sharey="row",
                                 squeeze=False, figsize=(WIDTH / 72, HEIGHT / 72),
                                 layout="constrained")
figure.get_layout_engine().set(rect=(0, 0, 1, 1 - LEGEND_HEIGHT / HEIGHT))
lines = {}
for panel, (band, mark) in zip(panels.flat, GUIDES):
    if band is not None:
        lines[BAND] = panel.axhspan(band[0], band[2], color="gray", alpha=0.18, linewidth=0)
        panel.axhline(band[1], color="gray", linewidth=0.7)
    if mark is not None:
        lines[MARK] = panel.axvline(mark, color="gray", linewidth=1, linestyle="--")
for row, column, label, x, y, low, high, left, right, marked in CURVES:
    colour, dashes, marker, hollow = STYLES[LABELS.index(label)]
    panel = panels[row][column]
    lines[label], = panel.plot(x, y, label=label, color=colour, linewidth=1.2,
                               linestyle=dashes if LINES else "none",
                               marker=marker if marked else "",
                               markevery=marked or None, markersize=3.5, markeredgewidth=0.6,
                               markerfacecolor="white" if hollow else colour)
    if left:
        panel.hlines(y, left, right, color=colour, linewidth=1)
    if low and ERROR_BARS:
        panel.vlines(x, low, high, color=colour, linewidth=1)
    elif low:
        panel.fill_between(x, low, high, color=colour, alpha=0.18, linewidth=0)
for row, (label, scale, in_bytes, _) in enumerate(ROWS):
    panels[row][0].set(ylabel=label, yscale=scale)
    if in_bytes:
        panels[row][0].yaxis.set_major_formatter(EngFormatter("B"))
for column, title in enumerate(COLUMNS):
    panels[0][column].set_title(title, fontsize=TITLE_SIZE)
    panels[-1][column].set(xscale=X[1])
    if X[2]:
        panels[-1][column].xaxis.set_major_formatter(EngFormatter("B"))
    if X[3]:
        panels[-1][column].set_xticks(range(0, len(X[3]), NAME_EVERY), X[3][::NAME_EVERY],
                                      rotation=NAME_ANGLE, fontsize=NAME_SIZE,
                                      rotation_mode="anchor" if NAME_ANGLE == 45 else "default",
                                      ha="right" if NAME_ANGLE == 45 else "center")
        panels[-1][column].set_xlim(-0.5, len(X[3]) - 0.5)
figure.supxlabel(X[0], fontsize=8)
if LEGEND:
    blank = pyplot.Line2D([], [], linestyle="none")
    figure.legend([lines.get(label, blank) for label in LEGEND], LEGEND, loc="upper center",
                  frameon=False, borderpad=0, borderaxespad=0.25, labelspacing=0.2, **LEGEND_STYLE)
figure.savefig(FILE, dpi=300)
)";

}  // namespace

std::string matplotlib_script(const Chart& chart, const std::string& file) {
  std::string text =
      "\"\"\"Draws a figure with matplotlib. Edit it, then run it with python3.\"\"\"\n\n"
      "import matplotlib.pyplot as pyplot\n"
      "from matplotlib.ticker import EngFormatter\n\n";
  const ChartLayout layout = layout_of(chart);
  constexpr double kLargerMargins = 12;  // matplotlib needs more room around the panels
  text += fmt::format(
      "FILE = {}\nWIDTH = {:g}  # in points, 72 per inch\nHEIGHT = {:.0f}\nLINES = {}\n"
      "ERROR_BARS = {}\nSHARE_X = {}\nNAME_ANGLE = {}\nNAME_SIZE = {:.2f}\nNAME_EVERY = "
      "{}\nTITLE_SIZE = {:.2f}\n",
      literal(file), chart.width, layout.height + kLargerMargins, chart.lines ? "True" : "False",
      chart.has_error_bars() ? "True" : "False", chart.shares_x ? "True" : "\"col\"",
      layout.name_angle, layout.name_size, layout.name_every, layout.title_size);
  text += script_styles(chart.labels.size()) + script_legend(layout.legend);
  text += fmt::format("X = {}  # label, scale, in bytes, names\nROWS = [", text_of(chart.x));
  for (const Axis& axis : chart.y) text += text_of(axis) + ", ";
  text += fmt::format("]\nCOLUMNS = {}\nLABELS = {}\n", list(layout.titles), list(chart.labels));
  return text + script_curves(chart, layout) + script_guides(chart) + kDrawing;
}

}  // namespace consim::analysis
