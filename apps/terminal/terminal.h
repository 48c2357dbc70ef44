// Status lines on stderr's terminal, redrawn in place. A line must not reach the last column: it
// would wrap, and the next redraw would start a row too low.
//
//   LiveText live;
//   live.draw({fitted({{"[==>   ]", 2}, {" 45 %", 0}, {"  loss 0.4", 1}}, room().columns)});
//
// The window can be resized at any time, so its size is queried for each redraw. Some terminals
// rewrap lines on resize, which moves the end of the text but not its start, so the cursor stays at
// the start.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace consim::apps {

/// The usable terminal area, which excludes the last column and the last row.
struct Room {
  std::size_t columns = 0, rows = 0;
};

/// Returns the usable area of stderr's terminal. Assumes 80 × 24 if the size is unavailable.
Room room();

struct Part {
  std::string text;
  int rank = 0;  ///< the highest is dropped first; 0 is only ever truncated
};

/// Escapes and concatenates the parts, dropping parts by rank until they fit in `columns`.
std::string fitted(std::vector<Part> parts, std::size_t columns);

/// Temporary lines below the permanent output. The caller must fit them to room().
class LiveText {
 public:
  LiveText() = default;
  ~LiveText() { clear(); }
  LiveText(const LiveText&) = delete;
  LiveText& operator=(const LiveText&) = delete;

  /// Requires at least one line.
  void draw(const std::vector<std::string>& lines);
  /// Erases the lines. Call it before writing anything else to stderr.
  void clear();

 private:
  bool drawn_ = false;
};

}  // namespace consim::apps
