#include "analysis/chart.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <numbers>
#include <string_view>

#include "analysis/chart_layout.h"
#include "analysis/legend.h"
#include "analysis/svg.h"
#include "base/check.h"
#include "base/joined.h"
#include "base/quantity.h"

namespace consim::analysis {

namespace {

constexpr double kFont = 8, kSmall = 7, kSmallest = 5, kGap = 4, kBetween = 10, kRight = 8;
constexpr std::string_view kGrid = "#e2e2e2";
constexpr Stroke kMark{.stroke = kGuideColor, .dashes = Dashes::kLong};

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
    const bool is_capped = axis_.label.ends_with("[%]") && high_ <= 100;
    return {low_ - room, is_capped ? std::min(high_ + room, 100.0) : high_ + room};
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
        if (!tick.text.empty()) tick.text = base::bytes_text(tick.at);
    return ticks;
  }
  for (const std::string& name : axis.names)
    ticks.push_back({static_cast<double>(ticks.size()), name});
  return ticks;
}

// Removes each label that would crowd the one before it, as at the end of a logarithmic axis.
void drop_crowded_labels(std::vector<Tick>& ticks, const Scale& x) {
  double end = -std::numeric_limits<double>::infinity();
  for (Tick& tick : ticks) {
    const double half = text_width(tick.text, kSmall) / 2;
    if (x(tick.at) - half < end + kGap) tick.text.clear();
    if (!tick.text.empty()) end = x(tick.at) + half;
  }
}

double widest(const std::vector<Tick>& ticks) {
  double width = 0;
  for (const Tick& tick : ticks) width = std::max(width, text_width(tick.text, kSmall));
  return width;
}

// An axis label or a panel's title, slightly shrunk and then wrapped to fit.
struct Title {
  Title() = default;
  Title(const std::string& text, double room)
      : size(std::clamp(0.99 * kFont * room / std::max(1.0, text_width(text, kFont)), 6.5, kFont)),
        lines(wrapped(text, size, room)) {}

  /// Returns the height of the lines after the first.
  double extra() const { return size * static_cast<double>(lines.size() - 1); }

  /// `at` is the middle of the first line's baseline.
  void draw(Svg& svg, Point at, bool upwards = false) const {
    for (const std::string& line : lines) {
      svg.text(at, line, {.size = size, .anchor = "middle", .upwards = upwards});
      (upwards ? at.x : at.y) += size;
    }
  }

  double size = kFont;
  std::vector<std::string> lines = {""};
};

double most_extra(const std::vector<Title>& titles) {
  return std::ranges::max(titles, {}, &Title::extra).extra();
}

// The placement of the tick labels below the panels.
struct TickLabels {
  double size = kSmall;
  int angle = 0;           ///< degrees
  double height = kSmall;  ///< points
  std::size_t every = 1;   ///< where names would overlap, only some are shown
};

// Rotates category names that don't fit side by side. Each has `room` along the axis, and the first
// may reach into the `margin` on its left.
TickLabels place_names(const std::vector<Tick>& ticks, double room, double margin) {
  constexpr double kSlope = std::numbers::sqrt2 / 2, kLeastUpright = 6;
  const double width = widest(ticks), size = kSmall * std::min(1.0, room / (width + kGap));
  if (size >= kLeastUpright) return {.size = size};
  const auto stays_on_page = [&](const Tick& tick) {
    return kSlope * text_width(tick.text, kSmall) <= margin + (tick.at + 0.5) * room;
  };
  if (kSlope * room >= kSmall && std::ranges::all_of(ticks, stays_on_page))
    return {.angle = 45, .height = kSlope * (width + kSmall)};
  const double fitting = std::clamp(room, kSmallest, kSmall);
  return {fitting, 90, width * fitting / kSmall,
          static_cast<std::size_t>(std::ceil(fitting / room))};
}

class Drawing {
 public:
  explicit Drawing(const Chart& chart) : chart_(chart) {
    for (std::size_t row = 0; row < chart.y.size(); ++row) {
      y_ranges_.push_back(range_of_y(row));
      y_ticks_.push_back(ticks_of(chart.y[row], y_ranges_.back(), 7));
      left_ = std::max(left_, widest(y_ticks_.back()));
    }
    widen_margin(kFont + 3 * kGap);
    for (const Axis& axis : chart.y) y_titles_.emplace_back(axis.label, panel_height_);
    widen_margin(most_extra(y_titles_));
    x_title_ = Title(chart.x.label, chart.width - left_ - kRight);
    for (std::size_t column = 0; column < chart.columns.size(); ++column) {
      titles_.emplace_back(chart.columns[column], panel_width_ + kBetween / 2);
      x_ranges_.push_back(range_of_x(column));
      x_ticks_.push_back(ticks_of(chart.x, x_ranges_.back(),
                                  static_cast<int>(std::clamp(panel_width_ / 26, 2.0, 9.0))));
      if (chart.x.names.empty())
        drop_crowded_labels(x_ticks_.back(),
                            {chart.x.logarithmic, x_ranges_.back(), 0, panel_width_});
    }
    if (const auto names = static_cast<double>(chart.x.names.size()); names > 0)
      x_labels_ = place_names(x_ticks_.front(), panel_width_ / names, left_);
    const bool has_titles =
        std::ranges::any_of(chart.columns, [](const auto& title) { return !title.empty(); });
    top_ = has_titles ? kFont + most_extra(titles_) + 2 * kGap : kGap;
    if (has_legend()) add_legend();
  }

  ChartLayout layout() const {
    ChartLayout layout{height(), legend_, x_labels_.angle, x_labels_.size, x_labels_.every};
    layout.title_size = std::ranges::min(titles_, {}, &Title::size).size;
    for (const Title& title : titles_) layout.titles.push_back(base::joined(title.lines, "\n"));
    for (std::size_t panel = 0; panel < chart_.curves.size(); ++panel)
      for (const Curve& curve : chart_.curves[panel])
        layout.marked.push_back(marked_points(curve, panel % chart_.columns.size()));
    return layout;
  }

  std::vector<std::string> omitted() const {
    std::vector<std::string> labels = legend_.omitted;
    for (std::size_t i = 0; i < legend_.texts.size(); ++i)
      if (legend_entry(i).text != legend_.texts[i]) labels.push_back(legend_.texts[i]);
    return labels;
  }

  std::string finish() {
    Svg svg(chart_.width, std::ceil(height()), "pt");
    draw_legend(svg);
    for (std::size_t row = 0; row < chart_.y.size(); ++row)
      for (std::size_t column = 0; column < chart_.columns.size(); ++column)
        draw_panel(svg, row, column);
    x_title_.draw(svg, {left_ + (chart_.width - left_ - kRight) / 2,
                        std::ceil(height()) - kGap - x_title_.extra()});
    return svg.finish();
  }

 private:
  void widen_margin(double more) {
    left_ += more;
    const auto count = static_cast<double>(chart_.columns.size());
    panel_width_ = (chart_.width - left_ - kRight - kBetween * (count - 1)) / count;
    panel_height_ = std::min(panel_width_, 200.0) * 0.68;
  }

  double height() const {
    const auto rows = static_cast<double>(chart_.y.size());
    return top_ + rows * panel_height_ + (rows - 1) * kBetween + x_labels_.height + kFont +
           x_title_.extra() + 3 * kGap;
  }

  // Returns the indices of the points that get a marker. Long curves get a few, evenly spaced on
  // the page and staggered so that coinciding curves stay visible.
  std::vector<std::size_t> marked_points(const Curve& curve, std::size_t column) const {
    constexpr std::size_t kFewPoints = 15;
    const bool all = chart_.has_error_bars() || curve.x.size() <= kFewPoints;
    if (!all && chart_.labels.size() == 1) return {};
    const Scale x{chart_.x.logarithmic, x_ranges_[column], 0, panel_width_};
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

  Guides guides_at(std::size_t row, std::size_t column) const {
    return chart_.guides.empty() ? Guides() : chart_.guides[row * chart_.columns.size() + column];
  }

  Range range_of_x(std::size_t own_column) const {
    Extent extent(chart_.x);
    for (std::size_t row = 0; row < chart_.y.size(); ++row)
      for (std::size_t column = 0; column < chart_.columns.size(); ++column) {
        if (!chart_.shares_x && column != own_column) continue;
        for (const Curve& curve : chart_.at(row, column))
          for (const auto* values : {&curve.x, &curve.left, &curve.right}) extent.add(*values);
        if (const auto mark = guides_at(row, column).mark) extent.add({*mark});
      }
    return extent.range();
  }
  Range range_of_y(std::size_t row) const {
    Extent extent(chart_.y[row]);
    for (std::size_t column = 0; column < chart_.columns.size(); ++column) {
      for (const Curve& curve : chart_.at(row, column))
        for (const auto* values : {&curve.y, &curve.low, &curve.high}) extent.add(*values);
      if (const auto band = guides_at(row, column).band) extent.add({band->low, band->high});
    }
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
      return std::ranges::contains(panel, label, &Curve::label);
    });
  }
  bool has_legend() const { return chart_.labels.size() > 1 || !chart_.labels.front().empty(); }

  // Lays out the legend, and makes the panels taller if it would exceed a fifth of the figure.
  void add_legend() {
    std::vector<std::string> labels;
    for (const std::string& label : chart_.labels)
      if (has_curve(label)) labels.push_back(label);
    for (const std::string& label : {chart_.band_label, chart_.mark_label})
      if (!label.empty()) labels.push_back(label);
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

  struct LegendEntry {
    Point handle, begin;  ///< left ends of the sample line and of the text's baseline
    double size = 0;
    std::string text = {};
  };
  // A label that is wider than the page shrinks, and then loses its end.
  LegendEntry legend_entry(std::size_t i) const {
    const double font = legend_.font;
    const double left = std::clamp(chart_.width - kGap - legend_.width, kGap, left_);
    const Point at{left + legend_.places[i].x, legend_.places[i].y};
    LegendEntry entry{{at.x, at.y - 0.35 * font},
                      {at.x + (Legend::kHandle + Legend::kPad) * font, at.y}};
    const double room = chart_.width - entry.begin.x;
    const double fitting = font * room / text_width(legend_.texts[i], font);
    entry.size = std::clamp(fitting, kSmallest, font);
    entry.text = fitting >= kSmallest
                     ? legend_.texts[i]
                     : wrapped(legend_.texts[i], kSmallest, room - kSmallest).front() + "…";
    return entry;
  }
  void draw_legend(Svg& svg) const {
    for (std::size_t i = 0; i < legend_.texts.size(); ++i) {
      const LegendEntry entry = legend_entry(i);
      svg.text(entry.begin, entry.text, {.size = entry.size});
      if (!legend_.omitted.empty() && i + 1 == legend_.texts.size()) break;
      draw_handle(svg, legend_.texts[i], entry.handle);
    }
  }
  void draw_handle(Svg& svg, const std::string& label, Point from) const {
    const Point to{from.x + Legend::kHandle * legend_.font, from.y};
    if (!has_curve(label)) {
      if (label == chart_.mark_label) return svg.line(from, to, kMark);
      return draw_band(svg, {from.x, to.x}, {from.y - 3, from.y, from.y + 3});
    }
    const SeriesStyle style = series_style(index_of(label));
    if (chart_.lines)
      svg.line(from, to, {.stroke = style.colour, .width = 1.2, .dashes = style.dashes});
    if (chart_.has_error_bars() || chart_.labels.size() > 1)
      svg.marker({(from.x + to.x) / 2, from.y}, marker_radius(), style.marker, style.colour);
  }
  double marker_radius() const { return chart_.has_error_bars() ? 2 : 1.6; }

  void draw_panel(Svg& svg, std::size_t row, std::size_t column) const {
    const double left = left_ + static_cast<double>(column) * (panel_width_ + kBetween);
    const double top = top_ + static_cast<double>(row) * (panel_height_ + kBetween);
    const Scale x{chart_.x.logarithmic, x_ranges_[column], left, left + panel_width_};
    const Scale y{chart_.y[row].logarithmic, y_ranges_[row], top + panel_height_, top};
    draw_axes(svg, row, column, {x, y});
    if (row == 0)
      titles_[column].draw(svg, {(x.begin + x.end) / 2, top - kGap - titles_[column].extra()});
    if (column == 0) {
      for (const Tick& tick : y_ticks_[row])
        svg.text({left - kGap, y(tick.at) + 0.35 * kSmall}, tick.text,
                 {.size = kSmall, .anchor = "end"});
      y_titles_[row].draw(svg, {kFont, (y.begin + y.end) / 2}, /*upwards=*/true);
    }
    const auto [band, mark] = guides_at(row, column);
    if (band) draw_band(svg, {x.begin, x.end}, {y(band->low), y(band->middle), y(band->high)});
    if (mark) svg.line({x(*mark), y.begin}, {x(*mark), y.end}, kMark);
    for (const Curve& curve : chart_.at(row, column)) draw_curve(svg, curve, column, {x, y});
  }

  // Takes page coordinates.
  static void draw_band(Svg& svg, const Range& x, const Guides::Band& y) {
    const std::array<Point, 4> corners = {
        {{x.low, y.low}, {x.high, y.low}, {x.high, y.high}, {x.low, y.high}}};
    svg.area(corners, kGuideColor, kGuideOpacity);
    svg.line({x.low, y.middle}, {x.high, y.middle}, {.stroke = kGuideColor, .width = 0.7});
  }

  struct Scales {
    Scale x, y;
  };

  // `at` is the tick's place on the axis.
  void draw_x_label(Svg& svg, Point at, const std::string& text) const {
    const auto& [size, angle, height, every] = x_labels_;
    if (angle == 0)
      return svg.text({at.x, at.y + kSmall + kGap}, text, {.size = size, .anchor = "middle"});
    svg.text({at.x + 0.35 * size, at.y + kGap + (angle == 45 ? size / 2 : 0)}, text,
             {.size = size, .anchor = "end", .upwards = angle == 90, .tilted = angle == 45});
  }

  void draw_axes(Svg& svg, std::size_t row, std::size_t column, const Scales& at) const {
    const Stroke grid{.stroke = kGrid, .width = 0.5};
    for (const Tick& tick : y_ticks_[row])
      svg.line({at.x.begin, at.y(tick.at)}, {at.x.end, at.y(tick.at)}, grid);
    for (std::size_t i = 0; i < x_ticks_[column].size(); i += x_labels_.every) {
      const Tick& tick = x_ticks_[column][i];
      const Point foot{at.x(tick.at), at.y.begin};
      if (chart_.x.names.empty()) svg.line(foot, {foot.x, at.y.end}, grid);
      if (row + 1 == chart_.y.size()) draw_x_label(svg, foot, tick.text);
    }
    const Point corner{at.x.begin, at.y.begin};
    const Stroke frame{.stroke = kInk, .width = 0.7};
    svg.line(corner, {at.x.end, at.y.begin}, frame);
    svg.line(corner, {at.x.begin, at.y.end}, frame);
  }

  void draw_curve(Svg& svg, const Curve& curve, std::size_t column, const Scales& at) const {
    const SeriesStyle style = series_style(index_of(curve.label));
    std::vector<Point> line, shade;
    const double aside = place_beside(curve.label);
    for (std::size_t i = 0; i < curve.x.size(); ++i)
      line.push_back({at.x(curve.x[i]) + aside, at.y(curve.y[i])});
    for (std::size_t i = 0; i < curve.low.size(); ++i)
      shade.push_back({line[i].x, at.y(curve.low[i])});
    for (std::size_t i = curve.high.size(); i-- > 0;)
      shade.push_back({line[i].x, at.y(curve.high[i])});
    if (!shade.empty() && !chart_.has_error_bars()) svg.area(shade, style.colour, 0.18);
    if (chart_.lines)
      svg.polyline(line, {.stroke = style.colour, .width = 1.2, .dashes = style.dashes});
    for (const std::size_t i : marked_points(curve, column)) {
      if (!shade.empty() && chart_.has_error_bars())
        svg.line(shade[i], shade[shade.size() - 1 - i], {.stroke = style.colour});
      if (!curve.left.empty())
        svg.line({at.x(curve.left[i]), line[i].y}, {at.x(curve.right[i]), line[i].y},
                 {.stroke = style.colour});
      svg.marker(line[i], marker_radius(), style.marker, style.colour);
    }
  }

  const Chart& chart_;
  Legend legend_;
  std::vector<Range> x_ranges_, y_ranges_;  ///< by column, and by row
  std::vector<std::vector<Tick>> x_ticks_, y_ticks_;
  std::vector<Title> titles_, y_titles_;
  Title x_title_;
  TickLabels x_labels_;
  double left_ = 0, top_ = 0;  ///< corner of the first panel
  double panel_width_ = 0, panel_height_ = 0;
};

}  // namespace

std::string draw(const Chart& chart) {
  CONSIM_ASSERT(chart.curves.size() == chart.y.size() * chart.columns.size(), chart.curves.size());
  return Drawing(chart).finish();
}

std::vector<std::string> omitted_labels(const Chart& chart) { return Drawing(chart).omitted(); }

std::size_t names_per_label(const Chart& chart) { return layout_of(chart).name_every; }

ChartLayout layout_of(const Chart& chart) { return Drawing(chart).layout(); }

SeriesStyle series_style(std::size_t index) {
  return {kColours[index % kColours.size()],
          static_cast<Dashes>(index % 3),
          {static_cast<Shape>(index % 5), index % 10 >= 5}};
}

}  // namespace consim::analysis
