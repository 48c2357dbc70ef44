#include "apps/terminal/progress.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "apps/terminal/print.h"

namespace consim::apps {
namespace {

constexpr int kBarWidth = 20;
constexpr std::chrono::milliseconds kRedraw{100};
constexpr std::chrono::seconds kBetweenLogLines{10};
constexpr std::chrono::minutes kLongestSilence{10};
constexpr double kStepOfLog = 0.01;
constexpr std::size_t kLogColumns = 200;

}  // namespace

std::string progress_bar(double fraction) {
  const int filled = static_cast<int>(fraction * kBarWidth);
  std::string text(static_cast<std::size_t>(filled), '=');
  if (filled < kBarWidth) text += '>';
  text.resize(kBarWidth, ' ');
  return "[" + text + "]";
}

std::string clock_text(double seconds) {
  const auto whole = static_cast<std::int64_t>(std::llround(seconds));
  const std::int64_t hours = whole / 3600;
  const std::int64_t minutes = whole / 60 % 60;
  if (hours > 0) return fmt::format("{}:{:02}:{:02}", hours, minutes, whole % 60);
  return fmt::format("{}:{:02}", minutes, whole % 60);
}

bool LogPace::is_due(double fraction) {
  const auto now = Clock::now();
  const bool has_advanced = fraction - fraction_ >= kStepOfLog;
  if (now - last_ < (has_advanced ? kBetweenLogLines : kLongestSilence)) return false;
  last_ = now;
  fraction_ = fraction;
  return true;
}

Progress::Progress(std::int64_t steps, bool wanted)
    : steps_(steps), wanted_(wanted), on_terminal_(isatty(STDERR_FILENO) == 1) {}

void Progress::append(const results::EvaluationRow& row) {
  if (std::isfinite(row.test_accuracy)) accuracy_ = row.test_accuracy;
}

void Progress::append(const results::StepRow& row) {
  if (!first_step_) {
    first_step_ = row.step;
    begin_ = Clock::now();
  }
  if (!wanted_) return;
  speed_.observe({std::chrono::duration<double>(Clock::now() - begin_).count(),
                  static_cast<double>(row.step - *first_step_)});
  if (!is_due(row)) return;
  std::vector<Part> all = parts(row);
  if (on_terminal_) {
    all.insert(all.begin(), {progress_bar(fraction(row)) + ' ', 2});
    live_.draw({fitted(std::move(all), room().columns)});
  } else {
    print_note(fitted(std::move(all), kLogColumns));
  }
}

double Progress::fraction(const results::StepRow& row) const {
  return static_cast<double>(row.step) / static_cast<double>(steps_);
}

bool Progress::is_due(const results::StepRow& row) {
  if (!on_terminal_) return log_.is_due(fraction(row));
  if (Clock::now() - last_draw_ < kRedraw) return false;
  last_draw_ = Clock::now();
  return true;
}

std::vector<Part> Progress::parts(const results::StepRow& row) const {
  std::vector<Part> parts = {{fmt::format("{:3.0f} %", 100 * fraction(row)), 0},
                             {fmt::format("  epoch {:.1f}", row.epoch), 6},
                             {fmt::format("  simulated {:.4g} s", row.simulated_time), 7}};
  if (std::isfinite(row.train_loss))
    parts.push_back({fmt::format("  loss {:.4g}", row.train_loss), 5});
  if (std::isfinite(row.consensus_distance))
    parts.push_back({fmt::format("  distance {:.3g}", row.consensus_distance), 4});
  if (accuracy_) parts.push_back({fmt::format("  accuracy {:.1f} %", 100 * *accuracy_), 3});
  if (const auto left = speed_.seconds_for(static_cast<double>(steps_ - row.step)))
    parts.push_back({fmt::format("  {} left", clock_text(*left)), 1});
  return parts;
}

}  // namespace consim::apps
