// The order in which a schedule hands out runs. Nothing is executed, unless a test says so.
#include "run/batch/schedule.h"

#include <boost/test/unit_test.hpp>
#include <fstream>

#include "run/batch/plan.h"
#include "run/execute.h"
#include "tests/scenarios/sweep_files.h"

namespace consim::run {
BOOST_AUTO_TEST_SUITE(schedule_of_a_batch)

namespace {

using scenarios::Files;

// 0 kept reads 1 free, and branches from it; 2 twice only branches from it; 3 other shares nothing.
const std::string kArms =
    "[[arms]]\nname = 'kept'\n"
    "set = { phase.1.algorithm.control = { kind = 'fraction_of_max', reference = 'arm:free' } }\n"
    "[[arms]]\nname = 'free'\n"
    "[[arms]]\nname = 'twice'\nset = { phase.1.algorithm.gossip_rounds = 2 }\n"
    "[[arms]]\nname = 'other'\nset = { seed = 8 }\n";
const std::string kSeeds = "[axes]\nseed = [1, 2, 3]";

/// One of the batches that work on a sweep.
struct Worker {
  explicit Worker(const Files& sweep, ScheduleOptions options = {},
                  Claims claims = Claims::kInherited)
      : folder(sweep.folder.path() / "out", claims),
        runs(plan_batch(sweep.points(), {}).runs),
        schedule(runs, &folder, options) {}

  /// Returns the names of the claimed runs.
  std::string claim(std::size_t slots = 9) {
    std::string names;
    for (const std::size_t i : schedule.claim_ready(slots).claimed)
      names += (names.empty() ? "" : " ") + runs[i].output.stem().string();
    return names;
  }
  /// Returns the first letter of each run's turn.
  std::string turns() const {
    std::string letters;
    for (std::size_t i = 0; i < runs.size(); ++i)
      letters += "wrecbd"[static_cast<int>(schedule.turn(i))];
    return letters;
  }
  void execute(std::size_t i) {
    Run(runs[i].scenario, {.output = runs[i].output}).execute();
    schedule.end(i, {.has_closed_file = true});
  }

  SharedFolder folder;
  std::vector<PlannedRun> runs;
  Schedule schedule;
};

BOOST_AUTO_TEST_CASE(a_branch_awaits_the_checkpoint_and_a_reader_awaits_the_result) {
  const Files sweep(kArms);
  Worker one(sweep);
  BOOST_TEST(one.turns() == "wrwr");
  BOOST_TEST(one.claim(1) == "free");
  BOOST_TEST(one.claim() == "other");
  std::ofstream(branch_of(one.runs, one.runs[2])) << "saved";
  BOOST_TEST(one.turns() == "wcrc");
  BOOST_TEST(one.claim() == "twice");
  BOOST_TEST(one.schedule.trunk_of(2) == one.runs[1].output);
  one.schedule.end(1, {RunStatus::kComplete});
  BOOST_TEST(one.claim() == "kept");
  for (const std::size_t i : {0U, 2U, 3U}) {
    BOOST_TEST(!one.schedule.is_over());
    one.schedule.end(i, {RunStatus::kComplete});
  }
  BOOST_TEST(one.schedule.is_over());
}

BOOST_AUTO_TEST_CASE(a_failure_blocks_its_readers_and_its_branches_start_from_step_0) {
  const Files sweep(kArms);
  Worker one(sweep);
  BOOST_TEST(one.claim() == "free other");
  one.schedule.end(1, {.reason = "out of memory"});
  BOOST_TEST(one.claim() == "twice");
  BOOST_TEST(one.turns() == "bdcc");
  BOOST_TEST(one.runs[0].state.reason == "free is failed");
  BOOST_TEST(one.schedule.trunk_of(2).empty());
}

BOOST_AUTO_TEST_CASE(a_pilot_that_starts_over_is_awaited_although_its_old_result_is_complete) {
  const Files sweep(
      "[set]\nphase.1.algorithm.control = { kind = 'fraction_of_max', reference = 'pilot' }");
  Worker one(sweep);
  one.runs[0].state = {.status = RunStatus::kComplete, .starts_over = "it has read another file"};
  std::ofstream(branch_of(one.runs, one.runs[1])) << "saved";
  BOOST_TEST(one.turns() == "rw");
}

BOOST_AUTO_TEST_CASE(batches_share_runs_and_take_over_those_that_another_has_left) {
  for (const Claims claims : {Claims::kInherited, Claims::kOfThisProcess}) {
    const Files sweep(kSeeds);
    Worker first(sweep, {}, claims), second(sweep, {.awaits_others = true}, claims);
    BOOST_TEST(first.claim(2) == "seed=1 seed=2");
    BOOST_TEST(second.claim() == "seed=3");
    second.execute(2);
    BOOST_TEST(second.turns() == "eed");
    BOOST_TEST(!second.schedule.is_over());
    first.execute(0);
    first.schedule.end(1, {RunStatus::kInterrupted});
    BOOST_TEST(second.claim() == "seed=2");
    BOOST_TEST(second.turns() == "dcd");
    BOOST_TEST(second.schedule.not_executed() == std::vector<std::size_t>{0});
  }
}

BOOST_AUTO_TEST_CASE(a_kept_failure_stays_claimed_and_others_need_not_wait_for_it) {
  const Files sweep("[axes]\nseed = [1]");
  Worker first(sweep, {.keeps_failed = true}), second(sweep);
  BOOST_TEST(first.claim() == "seed=1");
  first.schedule.end(0, {});
  BOOST_TEST(second.claim() == "");
  BOOST_TEST(second.schedule.is_over());
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::run
