// Gives the simulated times of a study's runs on one clock: that of this version.
//
//   StudyClock clock(design);
//   clock.times_of(file).total;                          // s
//   clock.times_with(file, sim::AllReduce::kNccl);       // with another all-reduce
//   clock.add_notes(notes);
//
// A run that another numerics version has computed is timed again, without training
// (run/timing/retiming.h). It keeps the compute times that it has recorded. If that fails, as for
// an algorithm from a shared library, it keeps all of its times. Both cases get a note.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "run/study/design.h"
#include "sim/algorithms/any_rule.h"
#include "sim/results/reader.h"

namespace consim::run {

struct PhaseTimes {
  double total = 0;            ///< s
  std::vector<double> phases;  ///< s; they add up to the total
};

class StudyClock {
 public:
  explicit StudyClock(const StudyDesign& design);

  /// Both require a complete run.
  PhaseTimes times_of(const results::ResultFile& file);
  /// Throws InputError if the run can't be timed again.
  PhaseTimes times_with(const results::ResultFile& file, sim::AllReduce collective) const;

  /// Adds the notes on the runs so far, unless they are there.
  void add_notes(std::vector<std::string>& notes) const;

 private:
  PhaseTimes retimed(const results::ResultFile& file, const std::vector<std::string>& keys) const;

  std::shared_ptr<const sim::AnyRule> code_;  ///< the caller's rule, or null
  bool has_retimed_ = false, has_kept_ = false;
};

}  // namespace consim::run
