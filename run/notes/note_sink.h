// The one path of a run's notes to the user and into the result file.
//
//   const auto notes = std::make_shared<NoteSink>(print);
//   notes->add({"threads has no effect, since …"});        // reported now, stored by the run
//   Run(scenario, {.output = "ring.h5", .notes = notes}).execute();
//   notes->add({"params.mu has no effect, since …"});      // reported and stored now
//
// Each text is reported once, when it first arrives. Empty texts are ignored. A sink serves one
// result, and one thread at a time.
#pragma once

#include <cstddef>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/note.h"
#include "run/options.h"

namespace consim::run {

class NoteSink {
 public:
  /// `report` may be empty.
  explicit NoteSink(std::function<void(const std::string&)> report) : report_(std::move(report)) {}

  /// Reports a note, and keeps it for the result.
  void add(const base::Note& note);
  /// Adds a range of notes or texts.
  void add_all(const auto& notes) {
    for (const auto& note : notes) add(note);
  }
  /// Reports a remark on this execution that says nothing about the result, such as that a pilot
  /// runs first. It isn't stored.
  void mention(const base::Note& remark);

  /// Returns all notes and remarks, in the order of their arrival.
  const std::vector<base::Note>& reported() const { return reported_; }
  /// Returns all notes, for the writer of the result. They count as stored from now on.
  const std::vector<base::Note>& for_writer();
  /// Stores the remaining notes, and all later ones, in a result that its writer has closed.
  void use_result(const std::filesystem::path& result);

 private:
  void store();

  std::function<void(const std::string&)> report_;
  std::vector<base::Note> reported_, notes_;
  std::size_t stored_ = 0;        ///< number of notes that the result has
  std::filesystem::path result_;  ///< empty until it is closed
};

/// Returns RunOptions::notes, or else a new sink that reports through RunOptions::note.
std::shared_ptr<NoteSink> sink_of(const RunOptions& options);

}  // namespace consim::run
