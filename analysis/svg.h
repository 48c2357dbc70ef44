// A minimal SVG writer for lines, polygons, circles and text. Later elements are drawn on top.
//
//   Svg svg(400, 300);
//   svg.line({10, 10}, {390, 290}, {.stroke = "#888", .width = 2});
//   svg.circle({200, 150}, 6, "#c00");
//   svg.text({200, 20}, "ring & star", {.size = 14, .anchor = "middle"});   // & is escaped
//   std::string page = svg.finish();
//
// Lengths are in `unit`, pixels or points of 1/72 inch; the origin is the upper left corner.
// Coordinates have two decimals, so a drawing yields the same text on every platform.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace consim::analysis {

struct Point {
  double x = 0;
  double y = 0;
};

enum class Dashes : std::uint8_t { kNone, kLong, kShort };

enum class Shape : std::uint8_t { kCircle, kSquare, kTriangleUp, kDiamond, kTriangleDown };

struct Marker {
  Shape shape = Shape::kCircle;
  bool hollow = false;
};

struct Stroke {
  std::string_view stroke = "#000000";
  double width = 1;
  double opacity = 1;
  Dashes dashes = Dashes::kNone;
  bool arrow = false;  ///< draws an arrowhead at the end
};

struct TextStyle {
  double size = 12;
  std::string_view anchor = "start";  ///< start, middle or end
  std::string_view fill = "#333333";
  bool bold = false;
  bool upwards = false;  ///< rotated 90° counterclockwise
  bool tilted = false;   ///< rotated 45° counterclockwise
};

/// A colorblind-safe palette based on Okabe and Ito's.
inline constexpr std::array kColours = {"#0072b2", "#d55e00", "#009e73", "#cc79a7",
                                        "#e69f00", "#56b4e9", "#999933", "#555555"};

inline constexpr std::string_view kInk = "#333333";

/// Estimates the width of a line of text in DejaVu Sans, the widest of the fonts used.
double text_width(std::string_view words, double size);
/// Breaks a text into lines of at most `width`, at spaces where possible. Returns at least one
/// line.
std::vector<std::string> wrapped(std::string_view words, double size, double width);

class Svg {
 public:
  /// Requires positive sizes.
  Svg(double width, double height, std::string_view unit = "px");

  void line(Point from, Point to, const Stroke& stroke);
  void polyline(std::span<const Point> points, const Stroke& stroke);
  void area(std::span<const Point> corners, std::string_view fill, double opacity);
  void circle(Point centre, double radius, std::string_view fill);
  void ring(Point centre, double radius, const Stroke& stroke);
  /// Draws a marker with about the area of a circle of this radius.
  void marker(Point center, double radius, Marker kind, std::string_view color);
  void text(Point at, std::string_view words, const TextStyle& style);

  /// Returns the document. The object can't be used afterwards.
  std::string finish();

 private:
  std::string text_;
};

// Positions and labels of axis ticks.
//
//   linear_ticks({0, 0.83}, 5)    ->  0, 0.2, 0.4, 0.6, 0.8
//   decade_ticks({3e-3, 40}, 5)   ->  0.01, 0.1, 1, 10;  with less than two decades also 2 and 5,
//                                     and with less than one also 3 and 7
//
// Requires low < high by more than rounding error, and 0 < low for decade_ticks().

struct Range {
  double low = 0, high = 1;
};

struct Tick {
  double at = 0;
  std::string text;  ///< empty: an unlabeled tick
};

/// Returns at least two ticks, and at most about `most`.
std::vector<Tick> linear_ticks(const Range& range, int most);
std::vector<Tick> decade_ticks(const Range& range, int most);

}  // namespace consim::analysis
