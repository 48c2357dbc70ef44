// Selects the notes of a sweep that the user sees, for the command and Python alike. Each result
// still stores all of its own.
//
//   SweepNotes notes;
//   notes.add({"it needs 9 GB", kCaveat, "run.memory"}, "a");  // "… (first in the run a)"
//   notes.add({"it needs 8 GB", kCaveat, "run.memory"}, "b");  // "", since it has the same key
//   notes.take_variants();                                     // a line that points to a and b
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/note.h"

namespace consim::run {

/// Identifies what a note states: its kind, and its key or else its text.
using NoteFact = std::pair<base::NoteKind, std::string>;
inline NoteFact fact_of(const base::Note& note) {
  return {note.kind, note.key.empty() ? note.text : note.key};
}

/// Appends the name of the first run that has the note, and the number of `others`, if known.
inline std::string with_run(const std::string& note, const std::string& run, int others = 0) {
  const std::string more = others > 0 ? ", and similar in " + std::to_string(others) + " more" : "";
  return note + " (first in the run " + run + more + ")";
}

class SweepNotes {
 public:
  /// Returns the text to show for a note, or "" if it is a repeat. Without `run`, the note is on
  /// the whole sweep, or already names a run.
  std::string add(const base::Note& note, const std::string& run = "") {
    const auto [place, is_new] = shown_.try_emplace(fact_of(note));
    if (Shown& shown = place->second; !run.empty()) {
      if (shown.text.empty()) shown.text = note.text;
      shown.varies = shown.varies || shown.text != note.text;
      shown.runs.insert(run);
    }
    if (!is_new || note.text.empty()) return "";
    return run.empty() ? note.text : with_run(note.text, run);
  }

  /// Returns a line for each note whose text varied since the last call, with its runs. The
  /// numbers may be what matters, as in the memory that a run lacks.
  std::vector<std::string> take_variants() {
    std::vector<std::string> lines;
    for (auto& [fact, shown] : shown_) {
      const std::set<std::string> runs = std::exchange(shown.runs, {});
      if (!std::exchange(shown.varies, false)) continue;
      const std::string start = shown.text.substr(0, shown.text.find_first_of(" \n", kQuoted));
      const auto named = std::next(runs.begin(), std::min(std::ssize(runs), kNamed));
      lines.push_back(fmt::format(
          "the note \"{}{}\" has varying numbers, which `consim info` shows for each of {}{}",
          start, start == shown.text ? "" : " ...", fmt::join(runs.begin(), named, "; "),
          named == runs.end() ? "" : fmt::format("; and {} more", std::ssize(runs) - kNamed)));
    }
    return lines;
  }

 private:
  static constexpr std::size_t kQuoted = 40;   ///< bytes of a note, rounded up to a word
  static constexpr std::ptrdiff_t kNamed = 8;  ///< runs in one line
  struct Shown {
    std::string text;  ///< as the first run has it
    std::set<std::string> runs;
    bool varies = false;
  };
  std::map<NoteFact, Shown> shown_;
};

}  // namespace consim::run
