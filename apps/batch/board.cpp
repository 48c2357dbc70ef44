#include "apps/batch/board.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cmath>

#include "apps/own_share.h"
#include "apps/terminal/print.h"

namespace consim::apps {
namespace {

constexpr double kLongRunSeconds = 10;  // below a headline, a shorter run's bar would only flicker

std::string distance_text(const RunProgress& progress) {
  if (!std::isfinite(progress.distance)) return "";
  return fmt::format("  distance {:.3g}", progress.distance);
}

std::string accuracy_text(const RunProgress& progress) {
  if (!std::isfinite(progress.accuracy)) return "";
  return fmt::format("  accuracy {:.1f} %", 100 * progress.accuracy);
}

std::string running_line(const ActiveRun& point, std::size_t columns) {
  const double fraction = fraction_done(point.progress);
  return fitted({{progress_bar(fraction) + ' ', 2},
                 {fmt::format("{:3.0f} %  {}", 100 * fraction, point.name), 0},
                 {distance_text(point.progress), 4},
                 {accuracy_text(point.progress), 3},
                 {"  " + clock_text(point.seconds), 1}},
                columns);
}

std::string total_line(const Overview& overview) {
  std::string text = fmt::format("{} of {} complete", overview.complete, overview.points);
  if (overview.failed > 0) text += fmt::format(", {} incomplete", overview.failed);
  text += fmt::format(", {} running", overview.running.size());
  if (overview.elsewhere > 0) text += fmt::format(", {} in other batches", overview.elsewhere);
  if (overview.stopping) return text + ", stopping with checkpoints";
  if (overview.seconds_left) text += ", " + clock_text(*overview.seconds_left) + " left";
  return text;
}

}  // namespace

void Headline::set(double fraction, std::string state) {
  fraction_ = fraction;
  state_ = std::move(state);
}

std::string Headline::text() const {
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - begin_;
  return fmt::format("{} {:3.0f} %  {}  {}", progress_bar(fraction_), 100 * fraction_,
                     clock_text(elapsed.count()), state_);
}

Board::Board() : live_(isatty(STDERR_FILENO) == 1) {}

void Board::ended(const run::PlannedRun& run, double seconds, const RunProgress& progress) {
  text_.clear();
  std::string line =
      fmt::format("{:<11} {:>6}  {}{}{}", to_string(run.state.status), clock_text(seconds),
                  run.output.stem().string(), distance_text(progress), accuracy_text(progress));
  if (!run.state.reason.empty()) line += ": " + run.state.reason;
  print_note(line);
}

void Board::draw(const Overview& overview, Headline* headline) {
  const std::string total =
      headline && !overview.stopping ? headline->text() : total_line(overview);
  if (!live_) {
    if (own_rank().number == 0 && (headline ? headline->is_due() : log_.is_due(overview.fraction)))
      print_note(total);
    return;
  }
  const auto [columns, rows] = room();
  std::vector<std::string> lines;
  for (const ActiveRun& point : overview.running)
    if (lines.size() + 1 < rows && (!headline || point.seconds > kLongRunSeconds))
      lines.push_back(running_line(point, columns));
  lines.push_back(fitted({{total}}, columns));
  text_.draw(lines);
}

}  // namespace consim::apps
