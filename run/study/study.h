// Drives a consensus study from its scenario to its answer. `consim study` and Python's
// consim.study share this code; they differ only in how they execute a sweep.
//
//   Study study(load_study_subject(named_text("ring.toml"), {}), options, "results");
//   do {
//     Batch batch = plan_batch(load_sweep(study.sweep()), {});
//     study.write_sweep();
//     execute(batch);
//   } while (study.advance());
//   fmt::print("{}", study.text());
//
// A study is one or two ordinary sweeps, and has no state besides their results. It therefore
// resumes, moves and runs on several machines as they do. Its folder has:
//
//   study-sweep.toml, study-base.toml    the sweep and its base scenario (design.h)
//   *.h5                                 their results
//   recommended.toml                     the recommended schedule, unless the baseline is unusable
//   confirmation/                        the second sweep, if the arms suggest gossip
//   study.json, study.svg                the answer and its figure (presentation.h)
//
// Errors: InputError as in design.h and answer.h, and if a file of one of these names wasn't
// written by a study.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "analysis/report.h"
#include "base/note.h"
#include "run/study/answer.h"
#include "run/study/design.h"
#include "scenarios/loading/sweep.h"

namespace consim::run {

class Study {
 public:
  /// Writes nothing.
  Study(const StudySubject& subject, const StudyOptions& options, std::filesystem::path folder);

  const StudyDesign& design() const { return design_; }
  /// Returns the sweep of the current stage, which needs no files.
  const scenarios::SweepRequest& sweep() const { return sweep_; }
  /// Returns whether a note is about the study's own doing, such as the baseline's unused buckets,
  /// or says what the answer says too.
  bool has_caused(const base::Note& note) const;

  /// Writes the sweep into its folder, which must exist, and removes an earlier answer. Call it
  /// once the sweep is known to fit the results that are there.
  void write_sweep() const;
  /// Reads the results of the current stage. Returns true if another stage follows, and otherwise
  /// writes the answer.
  bool advance();

  /// The following require that advance() has returned false.
  std::string json() const;
  /// Returns the sentences, the table and the caveats, for a terminal.
  std::string text() const;

 private:
  void write_answer() const;

  std::string file_;
  std::filesystem::path folder_;
  StudyDesign design_;
  scenarios::SweepRequest sweep_;
  std::optional<StudyAnswer> answer_;
};

/// Returns the answer that a study has written to this folder, or nothing if there is none. Throws
/// InputError if it is unreadable.
std::optional<analysis::ReportStudy> stored_answer(const std::filesystem::path& folder);

}  // namespace consim::run
