#include "analysis/chart.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <string_view>

#include "analysis/legend.h"
#include "analysis/svg.h"
#include "base/check.h"

namespace consim::analysis {

namespace {

constexpr double kFont = 8, kSmall = 7, kGap = 4, kBetween = 10, kRight = 8;
constexpr std::string_view kGrid = "#e2e2e2";

// The range of all values on an axis, with a margin on both sides.
class Extent {
 public:
  explicit Extent(const Axis& axis) : axis_(axis) {}

  void add(const std::vector<double>& values) {
    for (const double value : values) {
      low_ = std::min(low_, value);
      high_ = std::max(high_, value);
    }
  }
  Range range() const {
    CONSIM_ASSERT(low_ <= high_, axis_.label);
    if (!axis_.names.empty()) return {-0.5, static_cast<double>(axis_.names.size()) - 0.5};
    if (axis_.logarithmic) {
      const double room = std::max(std::pow(high_ / low_, 0.04), 1.02);
      return {low_ / room, high_ * room};
    }
    const double size = std::max(std::abs(low_), std::abs(high_));
    const bool one_value = high_ - low_ <= 1e-9 * size;  // up to rounding
    const double room = !one_value ? 0.04 * (high_ - low_) : size > 0 ? 0.1 * size : 1;
    return {low_ - room, high_ + room};
  }

 private:
  const Axis& axis_;
  double low_ = std::numeric_limits<double>::infinity(), high_ = -low_;
};

// Maps data values to page coordinates along one axis of a panel.
struct Scale {
  bool logarithmic = false;
  Range range;
  double begin = 0, end = 1;  ///< page coordinates; begin > end for the y axis

  double operator()(double value) const {
    const double part = logarithmic ? std::log(value / range.low) / std::log(range.high / range.low)
                                    : (value - range.low) / (range.high - range.low);
    return begin + part * (end - begin);
  }
};

std::vector<Tick> ticks_of(const Axis& axis, const Range& range, int most) {
  std::vector<Tick> ticks;
  if (axis.names.empty()) {
    ticks = axis.logarithmic ? decade_ticks(range, most) : linear_ticks(range, most);
    if (axis.bytes)
      for (Tick& tick : ticks)
        if (!tick.text.empty()) tick.text = bytes_text(tick.at);
    return ticks;
  }
  for (const std::string& name : axis.names)
    ticks.push_back({static_cast<double>(ticks.size()), name});
  return ticks;
}

double widest(const std::vector<Tick>& ticks) {
  double width = 0;
  for (const Tick& tick : ticks) width = std::max(width, text_width(tick.text, kSmall));
  return width;
}

struct Style {
  std::string_view colour;
  Dashes dashes = Dashes::kNone;
  Marker marker;
};

// Cycles through 3 line styles and 10 markers, which gives 30 different pairs.
Style series_style(std::size_t index) {
  return {kColours[index % kColours.size()],
          static_cast<Dashes>(index % 3),
          {static_cast<Shape>(index % 5), index % 10 >= 5}};
}

class Drawing {
 public:
  explicit Drawing(const Chart& chart) : chart_(chart), x_range_(range_of_x()) {
    for (std::size_t row = 0; row < chart.y.size(); ++row) {
      y_ranges_.push_back(range_of_y(row));
      y_ticks_.push_back(ticks_of(chart.y[row], y_ranges_.back(), 7));
      left_ = std::max(left_, widest(y_ticks_.back()));
    }
    left_ += kFont + 3 * kGap;
    const auto count = static_cast<double>(chart.columns.size());
    panel_width_ = (chart.width - left_ - kRight - kBetween * (count - 1)) / count;
    panel_height_ = std::min(panel_width_, 200.0) * 0.68;
    x_ticks_ =
        ticks_of(chart.x, x_range_, static_cast<int>(std::clamp(panel_width_ / 26, 2.0, 9.0)));
    if (const double room = panel_width_ / static_cast<double>(chart.x.names.size());
        !chart.x.names.empty())
      x_size_ = kSmall * std::min(1.0, room / (widest(x_ticks_) + kGap));
    const bool has_titles =
        std::ranges::any_of(chart.columns, [](const auto& title) { return !title.empty(); });
    top_ = has_titles ? kFont + 2 * kGap : kGap;
    if (has_legend()) add_legend();
  }

  const Legend& legend() const { return legend_; }

  double height() const {
    const auto rows = static_cast<double>(chart_.y.size());
    return top_ + rows * panel_height_ + (rows - 1) * kBetween + kSmall + kFont + 3 * kGap;
  }

  // Returns the indices of the points that get a marker. Long curves get a few, evenly spaced on
  // the page and staggered so that coinciding curves stay visible.
  std::vector<std::size_t> marked_points(const Curve& curve) const {
    constexpr std::size_t kFewPoints = 15;
    const bool all = !chart_.lines || curve.x.size() <= kFewPoints;
    if (!all && chart_.labels.size() == 1) return {};
    const Scale x{chart_.x.logarithmic, x_range_, 0, panel_width_};
    const double spacing = all ? 0 : std::min(40.0, x(curve.x.back()) - x(curve.x.front()));
    double next = spacing * (static_cast<double>(index_of(curve.label)) + 0.5) /
                  static_cast<double>(chart_.labels.size());
    std::vector<std::size_t> marked;
    for (std::size_t i = 0; i < curve.x.size(); ++i) {
      const double at = x(curve.x[i]) - x(curve.x.front());
      if (!all && at < next) continue;
      marked.push_back(i);
      next = at + spacing;
    }
    return marked;
  }

  std::string finish() {
    Svg svg(chart_.width, std::ceil(height()), "pt");
    draw_legend(svg);
    for (std::size_t row = 0; row < chart_.y.size(); ++row)
      for (std::size_t column = 0; column < chart_.columns.size(); ++column)
        draw_panel(svg, row, column);
    svg.text({left_ + (chart_.width - left_ - kRight) / 2, std::ceil(height()) - kGap},
             chart_.x.label, {.size = kFont, .anchor = "middle"});
    return svg.finish();
  }

 private:
  Range range_of_x() const {
    Extent extent(chart_.x);
    for (const std::vector<Curve>& panel : chart_.curves)
      for (const Curve& curve : panel) extent.add(curve.x);
    return extent.range();
  }
  Range range_of_y(std::size_t row) const {
    Extent extent(chart_.y[row]);
    for (std::size_t column = 0; column < chart_.columns.size(); ++column)
      for (const Curve& curve : chart_.at(row, column))
        for (const auto* values : {&curve.y, &curve.low, &curve.high}) extent.add(*values);
    return extent.range();
  }

  std::size_t index_of(const std::string& label) const {
    return static_cast<std::size_t>(std::ranges::find(chart_.labels, label) -
                                    chart_.labels.begin());
  }

  // Returns a horizontal offset that keeps points of the same category from overlapping.
  double place_beside(const std::string& label) const {
    if (chart_.x.names.empty()) return 0;
    const auto place = static_cast<double>(index_of(label));
    const auto count = static_cast<double>(chart_.labels.size());
    const double room = panel_width_ / static_cast<double>(chart_.x.names.size());
    return (place - (count - 1) / 2) * std::min(6.0, 0.7 * room / count);
  }

  bool has_curve(const std::string& label) const {
    return std::ranges::any_of(chart_.curves, [&](const std::vector<Curve>& panel) {
      return std::ranges::find(panel, label, &Curve::label) != panel.end();
    });
  }
  bool has_legend() const { return chart_.labels.size() > 1 || !chart_.labels.front().empty(); }

  // Lays out the legend, and makes the panels taller if it would exceed a fifth of the figure.
  void add_legend() {
    std::vector<std::string> labels;
    for (const std::string& label : chart_.labels)
      if (has_curve(label)) labels.push_back(label);
    constexpr double kRatio = 4;  // of the rest of the figure to the legend
    const double width = chart_.width - 2 * kGap, rest = height();
    const auto rows = static_cast<double>(chart_.y.size());
    legend_ = fit_legend(labels, width, rest / kRatio);
    if (!legend_.omitted.empty()) {
      const double growth = rows * (std::min(2 * panel_width_, 240.0) - panel_height_);
      legend_ = fit_legend(labels, width, (rest + growth) / kRatio, static_cast<int>(legend_.font));
    }
    panel_height_ += std::max(0.0, kRatio * legend_.height - rest) / rows;
    top_ += legend_.height;
  }
  void draw_legend(Svg& svg) const {
    const double font = legend_.font, handle = Legend::kHandle * font;
    const double left = std::clamp(chart_.width - kGap - legend_.width, kGap, left_);
    for (std::size_t i = 0; i < legend_.texts.size(); ++i) {
      const std::string& label = legend_.texts[i];
      const Point at{left + legend_.places[i].x, legend_.places[i].y};
      const double begin = at.x + handle + Legend::kPad * font, middle = at.y - 0.35 * font;
      svg.text({begin, at.y}, label,
               {.size = font * std::min(1.0, (chart_.width - begin) / text_width(label, font))});
      if (!legend_.omitted.empty() && i + 1 == legend_.texts.size()) break;
      const Style style = series_style(index_of(label));
      if (chart_.lines)
        svg.line({at.x, middle}, {at.x + handle, middle},
                 {.stroke = style.colour, .width = 1.2, .dashes = style.dashes});
      if (!chart_.lines || chart_.labels.size() > 1)
        svg.marker({at.x + handle / 2, middle}, marker_radius(), style.marker, style.colour);
    }
  }
  double marker_radius() const { return chart_.lines ? 1.6 : 2; }

  void draw_panel(Svg& svg, std::size_t row, std::size_t column) const {
    const double left = left_ + static_cast<double>(column) * (panel_width_ + kBetween);
    const double top = top_ + static_cast<double>(row) * (panel_height_ + kBetween);
    const Scale x{chart_.x.logarithmic, x_range_, left, left + panel_width_};
    const Scale y{chart_.y[row].logarithmic, y_ranges_[row], top + panel_height_, top};
    draw_axes(svg, row, {x, y});
    if (row == 0)
      svg.text({(x.begin + x.end) / 2, top - kGap}, chart_.columns[column],
               {.size = kFont, .anchor = "middle"});
    if (column == 0) {
      for (const Tick& tick : y_ticks_[row])
        svg.text({left - kGap, y(tick.at) + 0.35 * kSmall}, tick.text,
                 {.size = kSmall, .anchor = "end"});
      const std::string& label = chart_.y[row].label;
      const double fitting = kFont * std::min(1.0, panel_height_ / text_width(label, kFont));
      svg.text({kFont, (y.begin + y.end) / 2}, label,
               {.size = fitting, .anchor = "middle", .upwards = true});
    }
    for (const Curve& curve : chart_.at(row, column)) draw_curve(svg, curve, {x, y});
  }

  struct Scales {
    Scale x, y;
  };

  void draw_axes(Svg& svg, std::size_t row, const Scales& at) const {
    const Stroke grid{.stroke = kGrid, .width = 0.5};
    for (const Tick& tick : y_ticks_[row])
      svg.line({at.x.begin, at.y(tick.at)}, {at.x.end, at.y(tick.at)}, grid);
    for (const Tick& tick : x_ticks_) {
      if (chart_.x.names.empty())
        svg.line({at.x(tick.at), at.y.begin}, {at.x(tick.at), at.y.end}, grid);
      if (row + 1 == chart_.y.size())
        svg.text({at.x(tick.at), at.y.begin + kSmall + kGap}, tick.text,
                 {.size = x_size_, .anchor = "middle"});
    }
    const Point corner{at.x.begin, at.y.begin};
    const Stroke frame{.stroke = kInk, .width = 0.7};
    svg.line(corner, {at.x.end, at.y.begin}, frame);
    svg.line(corner, {at.x.begin, at.y.end}, frame);
  }

  void draw_curve(Svg& svg, const Curve& curve, const Scales& at) const {
    const Style style = series_style(index_of(curve.label));
    std::vector<Point> line, shade;
    const double aside = place_beside(curve.label);
    for (std::size_t i = 0; i < curve.x.size(); ++i)
      line.push_back({at.x(curve.x[i]) + aside, at.y(curve.y[i])});
    for (std::size_t i = 0; i < curve.low.size(); ++i)
      shade.push_back({line[i].x, at.y(curve.low[i])});
    for (std::size_t i = curve.high.size(); i-- > 0;)
      shade.push_back({line[i].x, at.y(curve.high[i])});
    if (chart_.lines) {
      if (!shade.empty()) svg.area(shade, style.colour, 0.18);
      svg.polyline(line, {.stroke = style.colour, .width = 1.2, .dashes = style.dashes});
    }
    for (const std::size_t i : marked_points(curve)) {
      if (!shade.empty() && !chart_.lines)
        svg.line(shade[i], shade[shade.size() - 1 - i], {.stroke = style.colour});
      svg.marker(line[i], marker_radius(), style.marker, style.colour);
    }
  }

  const Chart& chart_;
  Range x_range_;
  Legend legend_;
  std::vector<Range> y_ranges_;
  std::vector<Tick> x_ticks_;
  std::vector<std::vector<Tick>> y_ticks_;
  double x_size_ = kSmall;     ///< font size of the x tick labels
  double left_ = 0, top_ = 0;  ///< corner of the first panel
  double panel_width_ = 0, panel_height_ = 0;
};

}  // namespace

std::string draw(const Chart& chart) {
  CONSIM_ASSERT(chart.curves.size() == chart.y.size() * chart.columns.size(), chart.curves.size());
  return Drawing(chart).finish();
}

std::vector<std::string> omitted_labels(const Chart& chart) {
  return Drawing(chart).legend().omitted;
}

// The script that matplotlib_script() writes: the data, followed by the plotting code.

namespace {

// Quotes text as a Python string literal.
std::string literal(const std::string& words) {
  std::string text = "\"";
  for (const char c : words) {
    if (c == '"' || c == '\\')
      text += fmt::format("\\{}", c);
    else if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f)
      text += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
    else
      text += c;
  }
  return text + '"';
}

// Also escapes dollar signs, which matplotlib would parse as math.
std::string shown(std::string words) {
  for (std::size_t at = 0; (at = words.find('$', at)) != std::string::npos; at += 2)
    words.insert(at, 1, '\\');
  return literal(words);
}

std::string list(const std::vector<std::string>& words) {
  std::vector<std::string> literals;
  for (const std::string& one : words) literals.push_back(shown(one));
  return fmt::format("[{}]", fmt::join(literals, ", "));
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
    const Style style = series_style(i);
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

constexpr const char* kDrawing = R"(
pyplot.rcParams.update({"font.size": 8, "pdf.fonttype": 42, "axes.spines.top": False,
                        "axes.spines.right": False})
figure, panels = pyplot.subplots(len(ROWS), len(COLUMNS), sharex=True, sharey="row", squeeze=False,
                                 figsize=(WIDTH / 72, HEIGHT / 72), layout="constrained")
figure.get_layout_engine().set(rect=(0, 0, 1, 1 - LEGEND_HEIGHT / HEIGHT))
lines = {}
for row, column, label, x, y, low, high, marked in CURVES:
    colour, dashes, marker, hollow = STYLES[LABELS.index(label)]
    panel = panels[row][column]
    lines[label], = panel.plot(x, y, label=label, color=colour, linewidth=1.2,
                               linestyle=dashes if LINES else "none",
                               marker=marker if marked else "",
                               markevery=marked or None, markersize=3.5, markeredgewidth=0.6,
                               markerfacecolor="white" if hollow else colour)
    if low and not LINES:
        panel.vlines(x, low, high, color=colour, linewidth=1)
    elif low:
        panel.fill_between(x, low, high, color=colour, alpha=0.18, linewidth=0)
for row, (label, scale, in_bytes, _) in enumerate(ROWS):
    panels[row][0].set(ylabel=label, yscale=scale)
    if in_bytes:
        panels[row][0].yaxis.set_major_formatter(EngFormatter("B"))
for column, title in enumerate(COLUMNS):
    panels[0][column].set_title(title, fontsize=8)
    panels[-1][column].set(xscale=X[1])
    if X[2]:
        panels[-1][column].xaxis.set_major_formatter(EngFormatter("B"))
    if X[3]:
        panels[-1][column].set_xticks(range(len(X[3])), X[3])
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
  const Drawing drawing(chart);
  constexpr double kLargerMargins = 12;  // matplotlib needs more room around the panels
  text += fmt::format(
      "FILE = {}\nWIDTH = {:g}  # in points, 72 per inch\nHEIGHT = {:.0f}\nLINES = {}\n",
      literal(file), chart.width, drawing.height() + kLargerMargins,
      chart.lines ? "True" : "False");
  text += script_styles(chart.labels.size()) + script_legend(drawing.legend());
  text += fmt::format("X = {}  # label, scale, in bytes, names\nROWS = [", text_of(chart.x));
  for (const Axis& axis : chart.y) text += text_of(axis) + ", ";
  text += fmt::format(
      "]\nCOLUMNS = {}\nLABELS = {}\nCURVES = [  # row, column, label, x, y, low, high, marked\n",
      list(chart.columns), list(chart.labels));
  for (std::size_t panel = 0; panel < chart.curves.size(); ++panel)
    for (const Curve& curve : chart.curves[panel])
      text += fmt::format(
          "    ({}, {}, {},\n     [{}],\n     [{}],\n     [{}],\n     [{}],\n     [{}]),\n",
          panel / chart.columns.size(), panel % chart.columns.size(), shown(curve.label),
          fmt::join(curve.x, ", "), fmt::join(curve.y, ", "), fmt::join(curve.low, ", "),
          fmt::join(curve.high, ", "), fmt::join(drawing.marked_points(curve), ", "));
  return text + "]\n" + kDrawing;
}

}  // namespace consim::analysis
