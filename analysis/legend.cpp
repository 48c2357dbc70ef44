#include "analysis/legend.h"

#include <fmt/format.h>

#include <algorithm>

namespace consim::analysis {
namespace {

Legend legend_in_columns(const std::vector<std::string>& texts, double font, std::size_t columns) {
  constexpr double kMargin = 2;
  Legend legend{.texts = texts, .columns = columns, .font = font};
  for (std::size_t column = 0; column < columns; ++column) {
    const std::size_t rows = (texts.size() + columns - 1 - column) / columns;
    const double left = column == 0 ? 0 : legend.width + Legend::kColumnGap * font;
    for (std::size_t row = 0; row < rows; ++row) {
      const double width =
          (Legend::kHandle + Legend::kPad) * font + text_width(texts[legend.places.size()], font);
      const double top = kMargin + static_cast<double>(row) * Legend::kRow * font;
      legend.places.push_back({left, top + 0.9 * font});
      legend.width = std::max(legend.width, left + width);
      legend.height = std::max(legend.height, top + Legend::kRow * font);
    }
  }
  return legend;
}

// Returns the layout with the fewest rows that fits the width, or else a single column.
Legend flattest_legend(const std::vector<std::string>& texts, double font, double width) {
  const auto max_columns = static_cast<std::size_t>(width / (Legend::kHandle * font));
  Legend best = legend_in_columns(texts, font, 1);
  for (std::size_t columns = 2; columns <= std::min(texts.size(), max_columns); ++columns)
    if (const Legend other = legend_in_columns(texts, font, columns);
        other.width <= width && other.height < best.height)
      best = other;
  return best;
}

}  // namespace

Legend fit_legend(const std::vector<std::string>& labels, double width, double height,
                  int max_font) {
  constexpr int kMinFont = 6;
  Legend legend;
  for (int font = std::max(max_font, kMinFont); font >= kMinFont; --font) {
    legend = flattest_legend(labels, font, width);
    if (legend.height <= height) return legend;
  }
  const double smallest_entry = Legend::kHandle * Legend::kRow * kMinFont * kMinFont;
  auto shown = std::min(std::ssize(labels) - 1,
                        static_cast<std::ptrdiff_t>(width * height / smallest_entry));
  for (; shown >= 1 && legend.height > height; --shown) {
    std::vector<std::string> texts(labels.begin(), labels.begin() + shown);
    texts.push_back(fmt::format("and {} more", std::ssize(labels) - shown));
    legend = flattest_legend(texts, kMinFont, width);
    legend.omitted.assign(labels.begin() + shown, labels.end());
  }
  return legend;
}

}  // namespace consim::analysis
