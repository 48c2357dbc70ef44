#include "analysis/svg.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include "base/check.h"

namespace consim::analysis {

namespace {

std::string escaped(std::string_view words) {
  std::string text;
  for (const char c : words) {
    if (c == '&')
      text += "&amp;";
    else if (c == '<')
      text += "&lt;";
    else if (c == '>')
      text += "&gt;";
    else if (c == '"')
      text += "&quot;";
    else
      text += static_cast<unsigned char>(c) < 0x20 ? ' ' : c;
  }
  return text;
}

std::string stroke_attributes(const Stroke& stroke) {
  std::string text =
      fmt::format(R"(stroke="{}" stroke-width="{:.2f}")", stroke.stroke, stroke.width);
  if (stroke.opacity < 1) text += fmt::format(R"( stroke-opacity="{:.2f}")", stroke.opacity);
  if (stroke.dashes == Dashes::kLong) text += R"( stroke-dasharray="4 3")";
  if (stroke.dashes == Dashes::kShort) text += R"( stroke-dasharray="1.5 2")";
  if (stroke.arrow) text += " marker-end=\"url(#arrow)\"";
  return text;
}

std::vector<Point> marker_corners(Shape shape) {
  if (shape == Shape::kSquare) return {{-0.9, -0.9}, {0.9, -0.9}, {0.9, 0.9}, {-0.9, 0.9}};
  if (shape == Shape::kDiamond) return {{0, -1.25}, {1.25, 0}, {0, 1.25}, {-1.25, 0}};
  const double tip = shape == Shape::kTriangleUp ? -1.4 : 1.4;
  return {{0, tip}, {1.2, -tip / 2}, {-1.2, -tip / 2}};
}

}  // namespace

// Widths are in hundredths of the font size, for ASCII space to tilde; other characters count 64.
double text_width(std::string_view words, double size) {
  constexpr std::array<unsigned char, 95> kWidths = {
      32, 40, 46, 84, 64, 95, 78, 27, 39, 39, 50, 84, 32, 36,  32, 34, 64, 64, 64,
      64, 64, 64, 64, 64, 64, 64, 34, 34, 84, 84, 84, 53, 100, 68, 69, 70, 77, 63,
      58, 77, 75, 29, 29, 66, 56, 86, 75, 79, 60, 79, 69, 63,  61, 73, 68, 99, 69,
      61, 69, 39, 34, 39, 84, 50, 50, 61, 63, 55, 63, 62, 35,  63, 63, 28, 28, 58,
      28, 97, 63, 61, 63, 63, 41, 52, 39, 63, 59, 82, 59, 59,  52, 64, 34, 64, 84};
  double sum = 0;
  for (const char c : words) {
    const auto byte = static_cast<unsigned char>(c);
    if ((byte & 0xC0U) == 0x80U) continue;  // UTF-8 continuation byte
    sum += byte >= 32 && byte < 127 ? kWidths[byte - 32U] : 64;
  }
  return sum * size / 100;
}

std::vector<std::string> wrapped(std::string_view words, double size, double width) {
  std::vector<std::string> lines(1);
  for (const char c : words) {
    std::string& line = lines.back();
    const bool continues = (static_cast<unsigned char>(c) & 0xC0U) == 0x80U;
    if (continues || line.empty() || text_width(line + c, size) <= width) {
      line += c;
      continue;
    }
    const std::size_t space = c == ' ' ? line.size() : (line + c).rfind(' ');
    std::string next = (line + c).substr(space == std::string::npos ? line.size() : space + 1);
    line.resize(std::min(space, line.size()));
    lines.push_back(std::move(next));
  }
  return lines;
}

Svg::Svg(double width, double height, std::string_view unit) {
  CONSIM_ASSERT(width > 0 && height > 0, width, height);
  text_ = fmt::format(
      "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{0:.0f}{2}\" height=\"{1:.0f}{2}\" "
      "viewBox=\"0 0 {0:.0f} {1:.0f}\" font-family=\"DejaVu Sans, Helvetica, Arial, sans-serif\">\n"
      "<defs><marker id=\"arrow\" viewBox=\"0 0 8 6\" refX=\"8\" refY=\"3\" markerWidth=\"8\" "
      "markerHeight=\"6\" markerUnits=\"userSpaceOnUse\" orient=\"auto\">"
      "<path d=\"M0 0 L8 3 L0 6 z\" fill=\"#555555\"/></marker></defs>\n"
      "<rect width=\"100%\" height=\"100%\" fill=\"#ffffff\"/>\n",
      width, height, unit == "px" ? "" : unit);
}

void Svg::line(Point from, Point to, const Stroke& stroke) {
  text_ += fmt::format("<line x1=\"{:.2f}\" y1=\"{:.2f}\" x2=\"{:.2f}\" y2=\"{:.2f}\" {}/>\n",
                       from.x, from.y, to.x, to.y, stroke_attributes(stroke));
}

void Svg::polyline(std::span<const Point> points, const Stroke& stroke) {
  text_ += "<polyline fill=\"none\" points=\"";
  for (const Point& point : points) text_ += fmt::format("{:.2f},{:.2f} ", point.x, point.y);
  text_ += fmt::format("\" {}/>\n", stroke_attributes(stroke));
}

void Svg::area(std::span<const Point> corners, std::string_view fill, double opacity) {
  text_ += "<polygon points=\"";
  for (const Point& corner : corners) text_ += fmt::format("{:.2f},{:.2f} ", corner.x, corner.y);
  text_ += fmt::format("\" fill=\"{}\" fill-opacity=\"{:.2f}\"/>\n", fill, opacity);
}

void Svg::circle(Point centre, double radius, std::string_view fill) {
  text_ += fmt::format("<circle cx=\"{:.2f}\" cy=\"{:.2f}\" r=\"{:.2f}\" fill=\"{}\"/>\n", centre.x,
                       centre.y, radius, fill);
}

void Svg::ring(Point centre, double radius, const Stroke& stroke) {
  text_ += fmt::format("<circle cx=\"{:.2f}\" cy=\"{:.2f}\" r=\"{:.2f}\" fill=\"none\" {}/>\n",
                       centre.x, centre.y, radius, stroke_attributes(stroke));
}

void Svg::marker(Point center, double radius, Marker kind, std::string_view color) {
  const std::string paint = fmt::format(R"(fill="{}" {})", kind.hollow ? "#ffffff" : color,
                                        stroke_attributes({.stroke = color, .width = 0.6}));
  if (kind.shape == Shape::kCircle) {
    text_ += fmt::format("<circle cx=\"{:.2f}\" cy=\"{:.2f}\" r=\"{:.2f}\" {}/>\n", center.x,
                         center.y, radius, paint);
    return;
  }
  text_ += "<path d=\"M";
  for (const Point& corner : marker_corners(kind.shape))
    text_ +=
        fmt::format("{:.2f},{:.2f} ", center.x + radius * corner.x, center.y + radius * corner.y);
  text_ += fmt::format("z\" {}/>\n", paint);
}

void Svg::text(Point at, std::string_view words, const TextStyle& style) {
  const int angle = style.upwards ? -90 : style.tilted ? -45 : 0;
  text_ += fmt::format(
      "<text x=\"{:.2f}\" y=\"{:.2f}\" font-size=\"{:.3g}\" text-anchor=\"{}\" "
      "fill=\"{}\"{}{}>{}</text>\n",
      at.x, at.y, style.size, style.anchor, style.fill, style.bold ? " font-weight=\"bold\"" : "",
      angle != 0 ? fmt::format(" transform=\"rotate({} {:.2f} {:.2f})\"", angle, at.x, at.y) : "",
      escaped(words));
}

std::string Svg::finish() {
  text_ += "</svg>\n";
  return std::move(text_);
}

namespace {

// Rounds `least` up to 1, 2 or 5 times a power of ten.
double round_up(double least) {
  const double decade = std::pow(10, std::floor(std::log10(least)));
  for (const double factor : {1, 2, 5})
    if (factor * decade >= least * (1 - 1e-9)) return factor * decade;
  return 10 * decade;
}

// Uses plain notation from 0.001 to 100000, and scientific notation otherwise.
std::string text_of(double value) {
  const double size = std::abs(value);
  if (size != 0 && (size < 1e-3 || size >= 1e6)) return fmt::format("{:.0e}", value);
  return fmt::format("{:g}", value);
}

}  // namespace

std::vector<Tick> linear_ticks(const Range& range, int most) {
  CONSIM_ASSERT(range.low < range.high && most >= 2, range.low, range.high);
  double step = round_up((range.high - range.low) / most), first = 0, last = 0;
  while (true) {
    first = std::ceil(range.low / step - 1e-9);
    last = std::floor(range.high / step + 1e-9);
    if (last > first) break;
    step = round_up(step / 2.5);  // the next smaller step
  }
  const int decimals = std::max(0, -static_cast<int>(std::floor(std::log10(step) + 1e-9)));
  const bool is_long = std::max(std::abs(range.low), std::abs(range.high)) >= 1e6 || decimals > 5;
  std::vector<Tick> ticks;
  for (int k = 0; k <= static_cast<int>(last - first); ++k) {
    const double at = first + k == 0 ? 0 : (first + k) * step;
    ticks.push_back({at, is_long ? fmt::format("{:g}", at) : fmt::format("{:.{}f}", at, decimals)});
  }
  return ticks;
}

namespace {

// Formats a tick as "10⁻⁴" or "2·10⁻⁴".
std::string power_text(int factor, int decade) {
  constexpr std::array kRaised = {"⁰", "¹", "²", "³", "⁴", "⁵", "⁶", "⁷", "⁸", "⁹"};
  std::string text = factor == 1 ? "10" : fmt::format("{}·10", factor);
  if (decade < 0) text += "⁻";
  for (const char digit : std::to_string(std::abs(decade)))
    text += kRaised[static_cast<std::size_t>(digit - '0')];
  return text;
}

}  // namespace

std::vector<Tick> decade_ticks(const Range& range, int most) {
  CONSIM_ASSERT(0 < range.low && range.low < range.high && most >= 2, range.low, range.high);
  const int first = static_cast<int>(std::floor(std::log10(range.low)));
  const int last = static_cast<int>(std::ceil(std::log10(range.high)));
  const double decades = std::log10(range.high / range.low);
  if (decades < 0.5) return linear_ticks(range, most);
  const std::vector<int> factors = decades < 1 ? std::vector{1, 2, 3, 5, 7} : std::vector{1, 2, 5};
  const int every = std::max(1, static_cast<int>(std::ceil(decades / most)));
  const bool has_powers = first < -3 || last > 5;  // don't mix 10⁻⁴ with 0.001
  std::vector<Tick> ticks;
  for (int decade = first; decade <= last; ++decade)
    for (const int factor : factors) {
      const double at = factor * std::pow(10, decade);
      if (at < range.low * (1 - 1e-9) || at > range.high * (1 + 1e-9)) continue;
      if (factor != 1 && decades >= 2) continue;
      const std::string text = has_powers ? power_text(factor, decade) : text_of(at);
      ticks.push_back({at, decade % every == 0 ? text : ""});
    }
  return ticks;
}

}  // namespace consim::analysis
