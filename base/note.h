// A remark to the user that isn't an error. Programs decide by its kind and key, never by its text.
//
//   Note plain("threads has no effect, since processes is given");
//   Note memory("run.memory: the run needs about 9 GB", NoteKind::kCaveat, "run.memory");
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace consim::base {

/// Says who may leave a note out. Result files store these letters (sim/results/notes.h).
enum class NoteKind : unsigned char {
  kCaveat = 'c',          ///< nobody
  kTimes = 't',           ///< on simulated times: whoever takes the times from another run
  kUntrained = 'u',       ///< on a timing-only run's training keys: whoever also trains
  kUnusedByMethod = 'm',  ///< a key without effect: whoever also runs a method that uses the key
  kOtherResults = 'o',    ///< on a folder's earlier results: whoever has put them there
  kFailedRuns = 'f',      ///< on a sweep's failures: whoever reports them itself
};

struct Note {
  // NOLINTNEXTLINE(google-explicit-constructor): most notes are only a text
  Note(std::string its_text = {}, NoteKind its_kind = NoteKind::kCaveat, std::string its_key = {})
      : text(std::move(its_text)), kind(its_kind), key(std::move(its_key)) {}

  std::string text;  ///< empty if there is nothing to note
  NoteKind kind;
  /// The subject, usually a scenario key, or "". Notes of different runs with the same kind and key
  /// state the same fact, perhaps with other numbers.
  std::string key;
};

inline std::vector<std::string> texts_of(const std::vector<Note>& notes) {
  std::vector<std::string> texts;
  for (const Note& note : notes) texts.push_back(note.text);
  return texts;
}

}  // namespace consim::base
