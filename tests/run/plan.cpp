// Which runs a few scenarios take, and what each needs first.
#include "run/plan.h"

#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "run/execute.h"
#include "tests/scenarios/sweep_files.h"

namespace consim::run {
BOOST_AUTO_TEST_SUITE(plan_of_runs)

namespace {

using scenarios::Files;
using scenarios::Wrong;

std::vector<PlannedRun> planned(const Files& sweep) {
  std::vector<WantedRun> wanted;
  for (const scenarios::SweepPoint& point : sweep.points())
    wanted.push_back({point.scenario, *point.scenario.output.path});
  return plan(std::move(wanted));
}

std::string name(const PlannedRun& run) { return run.output.stem().string(); }

/// "b after a; from phase 1 of a", a line for each run
std::string told(const std::vector<PlannedRun>& runs) {
  std::string text;
  for (const PlannedRun& run : runs) {
    text += name(run);
    for (const std::size_t need : run.needs)
      text += (run.copy_of ? " as " : " after ") + name(runs[need]);
    if (run.begins_at)
      text += "; from phase " + std::to_string(run.begins_at->phase) + " of " +
              name(runs[run.begins_at->run]);
    text += "\n";
  }
  return text;
}

const std::string kPilots =
    "[set]\nphase = [{ until = 0.25 }, { until = 0.5, algorithm.control = { kind = "
    "'fraction_of_max', reference = 'pilot' } }, {}]\n";

BOOST_AUTO_TEST_CASE(equal_pilots_are_made_once_and_common_phases_are_trained_once) {
  const Files sweep(kPilots + "[axes]\nphase.1.algorithm.control.fraction = [0.5, 0.25]");
  BOOST_TEST(told(planned(sweep)) ==
             "fraction=0.5.pilot-1\n"
             "fraction=0.5 after fraction=0.5.pilot-1; from phase 1 of fraction=0.5.pilot-1\n"
             "fraction=0.25.pilot-1 as fraction=0.5.pilot-1\n"
             "fraction=0.25 after fraction=0.25.pilot-1; from phase 1 of fraction=0.5.pilot-1\n");
}

// The bounds are binary fractions, so they are exact.
BOOST_AUTO_TEST_CASE(runs_train_from_their_branch_to_their_last_phase) {
  const auto parts = [](const std::string& sweep) {
    std::vector<double> bounds;
    for (const PlannedRun& run : planned(Files(sweep)))
      bounds.insert(bounds.end(), {trained_part(run).begin, trained_part(run).end});
    return bounds;
  };
  // A pilot, its run, a copy of the pilot, and its run.
  BOOST_TEST(parts(kPilots + "[axes]\nphase.1.algorithm.control.fraction = [0.5, 0.25]") ==
                 std::vector({0.0, 0.5, 0.25, 1.0, 0.5, 0.5, 0.25, 1.0}),
             boost::test_tools::per_element());
  const std::string rounds = "[axes]\nphase.1.algorithm.gossip_rounds = [1, 2]";
  for (const char* ends :
       {"run = { epochs = 8 }\nphase = [{ until_epoch = 6 }, {}]\n",
        "run = { steps = 80 }\nworkload.steps_per_epoch = 10\nphase = [{ until_epoch = 6 }, {}]\n",
        "optimizer.learning_rate = { peak = 0.1, decay_at = [0.5, 0.75] }\n"
        "phase = [{ until = 'lr_decay:2' }, {}]\n"})
    BOOST_TEST(parts("[set]\n" + (ends + rounds)) == std::vector({0.0, 1.0, 0.75, 1.0}),
               boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(exact_averages_need_no_other_run) {
  BOOST_TEST(told(planned(Files(kPilots + "[axes]\nphase.1.algorithm.control.fraction = [0]"))) ==
             "fraction=0\n");
}

BOOST_AUTO_TEST_CASE(runs_wait_for_the_arms_that_they_read) {
  const Files sweep(
      "[[arms]]\nname = 'kept'\nset = { phase.1.algorithm.control = { kind = 'fraction_of_max', "
      "reference = 'arm:free' } }\n[[arms]]\nname = 'free'\n");
  BOOST_TEST(told(planned(sweep)) == "kept after free; from phase 1 of free\nfree\n");
}

BOOST_AUTO_TEST_CASE(what_is_complete_stays_and_its_pilots_are_not_made_again) {
  const Files sweep(kPilots + "[axes]\nseed = [1, 2]");
  for (const PlannedRun& run : planned(sweep))
    if (run.belongs_to == 0) Run(run.scenario, {.output = run.output}).execute();
  const std::vector<PlannedRun> after = planned(sweep);
  BOOST_TEST(after.size() == 4u);
  BOOST_TEST((after[0].action == Action::kSkip && after[1].action == Action::kSkip));
  BOOST_TEST((after[2].action == Action::kStart && after[3].action == Action::kStart));
  std::filesystem::remove(after[0].output);
  BOOST_TEST((planned(sweep)[0].action == Action::kSkip));
}

const std::string kControlled =
    "[[arms]]\nname = 'kept'\nset = { phase.0.algorithm.control = { kind = 'fraction_of_max', "
    "reference = 'arm:free' } }\n";
const std::string kKey = "phase.0.algorithm.control.reference: ";
const std::string kSame = "; expected a run that is the same up to the end of this phase\n";

const Wrong kWrong[] = {
    {"[[arms]]\nname = 'a'\nset = { phase.0.algorithm.control = { kind = 'fraction_of_max', "
     "reference = 'arm:a' } }",
     kKey + "a waits, through references, for its own result; expected a reference with this "
            "phase's control off\n"},
    {kControlled + "[[arms]]\nname = 'free'\nset = { phase = [{}] }",
     kKey + "out/free.h5: its phase.0.until is 1.0, not 0.5" + kSame},
    {kControlled +
         "[[arms]]\nname = 'free'\nset = { phase.0.algorithm.control = { kind = 'target', "
         "distance = 1 } }",
     kKey + "out/free.h5: its phase 0 is controlled itself; expected a run with this phase's "
            "control off\n"},
    {kControlled + "[[arms]]\nname = 'free'\nset = { run.end_after_phase = 0, seed = 5, "
                   "run.record_every_steps = 2, topology.mixing = 'uniform' }",
     kKey + "out/free.h5: its seed is 5, not 7" + kSame + kKey +
         "out/free.h5: its topology.mixing is \"uniform\", not \"metropolis\"" + kSame},
    {"[[arms]]\nname = 'a'\nset = { phase.0.algorithm.control = { kind = 'fraction_of_max', "
     "reference = 'arm:b' } }\n[[arms]]\nname = 'b'\nset = { phase.0.algorithm.control = { kind = "
     "'fraction_of_max', reference = 'arm:a' } }",
     kKey + "a waits, through references, for its own result; expected a reference with this "
            "phase's control off\n"},
    {"[set]\nphase.0.algorithm.control = { kind = 'fraction_of_max', reference = 'none.h5' }",
     kKey + "none.h5: there is no such file; expected a run's result file; "
            "in a sweep, also arm:NAME\n"},
};

BOOST_DATA_TEST_CASE(references_that_do_not_fit_are_told, boost::unit_test::data::make(kWrong),
                     wrong) {
  const Files sweep(wrong.sweep);
  std::string text;
  for (const PlannedRun& run : planned(sweep))
    for (const base::Problem& problem : run.problems) text += to_string(problem) + "\n";
  BOOST_TEST(sweep.without_folder(text) == wrong.problem);
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::run
