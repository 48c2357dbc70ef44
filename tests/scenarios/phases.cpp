// Phases of training: what [[phase]] may say, at which steps phases begin, and how gossip is warned
// about.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <ostream>

#include "run/assembly/assemble.h"
#include "run/notes/notes.h"
#include "scenarios/loading/load.h"
#include "tests/scenarios/loading.h"

namespace consim::scenarios {
BOOST_AUTO_TEST_SUITE(phases)
namespace {

using namespace run;
using boost::test_tools::per_element;

// Five lines, then what follows; 100 steps an epoch.
Scenario load_with(const std::string& more, const std::vector<std::string>& overrides = {}) {
  return parse_scenario(kMinimal + more, kOrigin, overrides);
}

struct Wrong {
  std::string more;
  std::string problems;
};
std::ostream& operator<<(std::ostream& out, const Wrong& wrong) { return out << wrong.more; }

const Wrong kWrong[] = {
    {"[phase]\nuntil = 1",
     "f.toml:6:1: phase: found a table; expected a list, each element a table"},
    {"[[phase]]\nuntil = 0",
     "f.toml:7:9: phase.0.until: found 0; expected a number in (0, 1], or "
     "\"lr_decay:k\" with k from 1 to 1000"},
    {"[[phase]]\nuntil_epoch = 0.5",
     "f.toml:7:15: phase.0.until_epoch: found 0.5; expected an integer from 1 to 1000000000"},
    {"[[phase]]\nwork = 1",
     "f.toml:7:1: phase.0.work: unknown key; expected one of until, until_epoch, algorithm, "
     "optimizer, topology"},
    {"[[phase]]\nutil = 1",
     "f.toml:7:1: phase.0.util: unknown key; expected one of until, until_epoch, algorithm, "
     "optimizer, topology; did you "
     "mean \"until\"?"},
    {"[[phase]]\n[[phase]]",
     "f.toml:6:1: phase.0: has no end; expected until or until_epoch in each phase but the last"},
    {"[[phase]]\nuntil = 0.5\nuntil_epoch = 1\n[[phase]]",
     "f.toml:8:15: phase.0.until_epoch: can't be combined with until; remove one of the two"},
    {"[[phase]]\nuntil = 0.5\n[[phase]]\nuntil = 0.5\n[[phase]]",
     "f.toml:9:9: phase.1.until: the phase ends at 0.5 of the run, and the previous phase at 0.5; "
     "expected "
     "each phase to end after the previous one"},
    {"[[phase]]\nuntil = 0.5",
     "f.toml:7:9: phase.0.until: the phase ends at 0.5 of the run; expected the last phase to end "
     "with the run"},
    {"[[phase]]\nuntil_epoch = 3\n[[phase]]\n[run]\nepochs = 2",
     "f.toml:7:15: phase.0.until_epoch: the phase ends at 1.5 of the run; expected an end within "
     "the run"},
    {"[[phase]]\nuntil = 0.5\n[[phase]]\nuntil_epoch = 1\n[[phase]]\n[run]\nsteps = 400",
     "f.toml:9:15: phase.1.until_epoch: the phase ends at 0.25 of the run, and the previous phase "
     "at 0.5; "
     "expected each phase to end after the previous one"},
    {"[[phase]]\ntopology = { family = 'star', nodes = 5 }",
     "f.toml:7:39: phase.0.topology.nodes: the phase has 5 nodes, but [topology] has 4; expected "
     "the same number "
     "of nodes in all phases"},
    {"[[phase]]\nalgorithm = { kind = 'dsgd', control = { kind = 'target' } }",
     "f.toml:7:40: phase.0.algorithm.control.distance: missing; expected a number >= 0"},
    {"[[phase]]\nalgorithm = { control = { kind = 'target', distance = 1, max_rounds = 2 }, "
     "gossip_rounds = 3 }",
     "f.toml:7:71: phase.0.algorithm.control.max_rounds: 2 is below gossip_rounds = 3; expected at "
     "least gossip_rounds"},
    {"[algorithm]\ncontrol = { kind = 'schedule', epochs = [0, 1, 2], distances = [1, 2] }",
     "f.toml:7:64: algorithm.control.distances: found 2 distances for 3 epochs; expected one for "
     "each epoch, and "
     "at "
     "least one"},
    {"[algorithm]\ncontrol = { kind = 'schedule', epochs = [0, 2, 2], distances = [1, 2, 3] }",
     "f.toml:7:41: algorithm.control.epochs: the epochs are not ascending; expected each epoch "
     "above the one "
     "before"},
    {"[algorithm]\norder = 'combine_then_adapt'\ncontrol = { kind = 'adaptive', fraction = 1 }",
     "f.toml:8:11: algorithm.control: \"adaptive\" needs the step's gradient, but the algorithm "
     "gossips before it is known; expected order = \"adapt_then_combine\", or another control"},
    {"[algorithm]\nmixing_scale = { from_epoch = 1 }\n[optimizer.learning_rate]\nwarmup_epochs = 2",
     "f.toml:7:31: algorithm.mixing_scale.from_epoch: 1 is within the warm-up of 2 epochs; "
     "expected an "
     "epoch after the warm-up"},
    {"[algorithm]\nmixing_scale = 0",
     "f.toml:7:16: algorithm.mixing_scale: found 0; expected a number in (0, 1]"},
    {"[algorithm]\ncontrol = { kind = 'target', distance = 1, estimator = 'skech' }",
     "f.toml:7:56: algorithm.control.estimator: found \"skech\"; expected \"oracle\", \"theta\" or "
     "\"sketch\"; did you mean \"sketch\"?"},
    {"[algorithm]\ncontrol = { kind = 'target', distance = 1, estimator = { kind = 'theta', rows = "
     "2 } }",
     "f.toml:7:74: algorithm.control.estimator.rows: unknown key with kind = \"theta\""},
    {"[algorithm]\ncontrol = { kind = 'target', distance = 1, max_rounds = 5, estimator = { kind = "
     "'theta', every = 6 } }",
     "f.toml:7:98: algorithm.control.estimator.every: 6 is above max_rounds = 5; expected at most "
     "max_rounds"},
    {"[algorithm]\ncontrol = { kind = 'budget' }",
     "f.toml:7:11: algorithm.control: the budget has neither bytes nor time; set exactly one of "
     "the two"},
    {"[algorithm]\ncontrol = { kind = 'target', distance = 1 }\n[run]\ntiming_only = true",
     "f.toml:7:11: algorithm.control: a timing-only run has no consensus distance to control; "
     "remove the control, or set run.timing_only = false"},
    {"[algorithm]\ncontrol = { kind = 'critical' }\n[optimizer]\nlearning_rate = 0.0",
     "f.toml:7:11: algorithm.control: \"critical\" can't be used with a learning rate of 0, since "
     "smoothness can't be "
     "estimated without updates; expected another control"},
    {"[[phase]]\nuntil = 0.5\n[[phase]]\nalgorithm = { kind = 'dsgd', control = { kind = "
     "'critical' } "
     "}\noptimizer = { learning_rate = { peak = 0 } }",
     "f.toml:9:40: phase.1.algorithm.control: \"critical\" can't be used with a learning rate of "
     "0"},
    {"curvature = 0.0\n[algorithm]\ncontrol = { kind = 'critical' }",
     "f.toml:8:11: algorithm.control: \"critical\" can't be used with curvature = 0, since the "
     "critical distance is "
     "infinite; expected another control"},
    {"[run]\nend_after_phase = 1",
     "f.toml:7:19: run.end_after_phase: there is no phase 1; expected 0, the only one"},
    {"[[phase]]\nuntil = 0.5\n[[phase]]\n[run]\nend_after_phase = 2",
     "f.toml:10:19: run.end_after_phase: there is no phase 2; expected 0 to 1"},
    {"[[phase]]\nuntil = 0.5\n[[phase]]\n[phase.topology]\nfamily = 'rign'\nnodes = 4",
     "f.toml:10:10: phase.1.topology.family: found \"rign\"; expected \"ring\", "},
};

BOOST_DATA_TEST_CASE(a_wrong_phase_is_reported_at_its_place, boost::unit_test::data::make(kWrong),
                     wrong) {
  const std::string problems = problems_in(kMinimal + wrong.more);
  BOOST_TEST(problems.substr(0, wrong.problems.size()) == wrong.problems);
  BOOST_TEST(problems.find('\n') == std::string::npos);
}

BOOST_AUTO_TEST_CASE(phases_are_written_with_their_topologies_and_read_back) {
  const Scenario scenario = load_with(
      "[[phase]]\nuntil = 0.25\ntopology = { family = 'star', n = 4 }\n[[phase]]\n[run]\n");
  const std::string text = to_toml(scenario);
  BOOST_TEST(
      text.find(
          "\n[[phase]]\nuntil = 0.25\n# until_epoch: until is given instead\n"
          "# algorithm: inherited from the scenario\n# optimizer: inherited from the scenario\n\n"
          "[phase.topology]\nfamily = \"star\"\nnodes = 4\nmixing = "
          "\"metropolis\"\n\n[[phase]]\nuntil = 1.0\n# until_epoch: until is given "
          "instead\n# algorithm: inherited from the scenario\n# optimizer: inherited from the "
          "scenario\n# "
          "topology: inherited from the scenario\n\n[run]\n") != std::string::npos);
  BOOST_TEST((parse_scenario(text, kOrigin) == scenario));
}

BOOST_AUTO_TEST_CASE(phases_are_addressed_by_index_and_differ_by_key) {
  const std::string two =
      "[[phase]]\nuntil = 0.25\ntopology = { family = 'star', n = 4 }\n[[phase]]";
  const Scenario star = load_with(two);
  const Scenario ring = load_with(two, {"phase.0.topology.family=ring", "phase.0.until=0.5"});
  const std::vector<Difference> expected = {{"phase.0.until", "0.25", "0.5"},
                                            {"phase.0.topology.family", "\"star\"", "\"ring\""},
                                            {"phase.0.topology.neighbours", "(not given)", "2"}};
  BOOST_TEST((differences(star, ring) == expected));
  BOOST_TEST(differences(star, load_with("")).size() == 5u);  // until twice, three of the topology
}

std::vector<std::int64_t> starts(const std::string& more) {
  std::vector<std::int64_t> starts;
  for (const PhaseParts& phase : assemble(load_with(more)).phases) starts.push_back(phase.start);
  return starts;
}

// A fraction is over with the first step t >= f·T, as for the decay of the learning rate.
BOOST_AUTO_TEST_CASE(phases_begin_at_whole_steps) {
  using Steps = std::vector<std::int64_t>;
  BOOST_TEST(starts("") == Steps{0}, per_element());
  BOOST_TEST(starts("[[phase]]") == Steps{0}, per_element());
  const std::string two = "[[phase]]\nuntil = 0.55\n[[phase]]\n[run]\nsteps = ";
  BOOST_TEST(starts(two + "100") == (Steps{0, 55}), per_element());
  BOOST_TEST(starts(two + "3") == (Steps{0, 2}), per_element());
  const std::string mixed =
      "[[phase]]\nuntil = 0.1\n[[phase]]\nuntil_epoch = 2\n[[phase]]\nuntil_epoch = 3\n[run]\n";
  BOOST_TEST(starts(mixed + "epochs = 3") == (Steps{0, 30, 200}), per_element());
  BOOST_TEST(starts(mixed + "steps = 300") == (Steps{0, 30, 200}), per_element());
}

BOOST_AUTO_TEST_CASE(a_phase_without_a_step_is_refused) {
  const std::string text = "[[phase]]\nuntil = 0.9\n[[phase]]\n[run]\nsteps = 9\n";
  BOOST_CHECK_EXCEPTION(
      assemble(load_with(text)), base::InputError, [](const base::InputError& error) {
        return error.what() == std::string(
                                   "phase.1.until: the phase ends at step 9 and begins at "
                                   "9; expected at least one step in each phase");
      });
}

BOOST_AUTO_TEST_CASE(a_critical_distance_needs_an_estimate) {
  BOOST_CHECK_EXCEPTION(
      load_with("[algorithm]\ncontrol = { kind = 'critical' }", {"topology.nodes=1"}),
      base::InputError, [](const base::InputError& error) {
        return error.what() ==
               std::string(
                   "f.toml:7:11: algorithm.control: \"critical\" can't be used with one node, "
                   "whose consensus distance is always 0; expected another control");
      });
}

BOOST_AUTO_TEST_CASE(each_phase_has_its_topology_or_the_scenarios) {
  const Assembly parts =
      assemble(load_with("[[phase]]\nuntil = 0.5\n[[phase]]\ntopology = { family = 'star', n = 4 "
                         "}\n[run]\nsteps = 8"));
  BOOST_TEST(family_name(parts.phases[0].topology->spec) == "ring");
  BOOST_TEST(family_name(parts.phases[1].topology->spec) == "star");
  BOOST_TEST((parts.end_of(0) == 4 && parts.end_of(1) == 8));
}

std::string note_of(const std::string& more) {
  const Scenario scenario = load_with(more);
  return fmt::format("{}", fmt::join(texts_of(notes_on(scenario, assemble(scenario))), "; "));
}

constexpr const char* kReplacedTopology =
    "topology.family has no effect, since every [[phase]] sets its own";

// The star's uniform weights aren't column-stochastic: 1/4 + 3·1/2 at the centre.
BOOST_AUTO_TEST_CASE(warnings_name_the_topology_that_they_are_of) {
  const std::string star = "topology = { family = 'star', n = 4, mixing = 'uniform' }\n";
  const std::string text =
      "column sums differ from 1 by up to 0.75 (node 0): gossip doesn't preserve the average";
  BOOST_TEST(note_of("") == "");
  BOOST_TEST(note_of("[[phase]]\nuntil = 0.5\n[[phase]]\n" + star) == "phase.1.topology: " + text);
  const std::string all_reduce = "[algorithm]\nkind = 'allreduce'\n[cluster]\nstep_time = '1 s'";
  BOOST_TEST(note_of("[[phase]]\n" + star + all_reduce) == kReplacedTopology);
}

// Sums are checked in each round; connected are the rounds of a period together.
BOOST_AUTO_TEST_CASE(rounds_of_a_period_are_checked_one_by_one_and_connect_together) {
  const auto with = [](const std::string& graphs) {
    return "[[phase]]\ntopology = { family = 'alternating', graphs = '" + graphs + "' }\n";
  };
  BOOST_TEST(note_of(with("ring:n=4+star:n=4")) == kReplacedTopology);
  BOOST_TEST(note_of(with("ring:n=4+star:n=4,mixing=uniform"))
                 .starts_with("phase.0.topology: column sums differ from 1 by up to 0.75"));
}

// Phases that end with a decay of the learning rate, and phases with an optimizer of their own.

// Lines 6 to 8; then what follows.
const std::string kTwoDecays =
    "[optimizer]\nmomentum = 0.9\nlearning_rate.decay_at = [0.5, 0.75]\n";

Scenario load_phases(const std::string& more, const std::vector<std::string>& overrides = {}) {
  return parse_scenario(kMinimal + kTwoDecays + more, kOrigin, overrides);
}

#define NOT_AN_END(text)                                            \
  "f.toml:10:9: phase.0.until: found " text                         \
  "; expected a number in (0, 1], or \"lr_decay:k\" with k from 1 " \
  "to 1000"

const Wrong kWrongOptimizers[] = {
    {"until = 'lr_decay'", NOT_AN_END("\"lr_decay\"")},
    {"until = 'lr_decay:'", NOT_AN_END("\"lr_decay:\"")},
    {"until = 'lr_decay:0'", NOT_AN_END("\"lr_decay:0\"")},
    {"until = 'lr_decay:01'", NOT_AN_END("\"lr_decay:01\"")},
    {"until = 'lr_decay:1.5'", NOT_AN_END("\"lr_decay:1.5\"")},
    {"until = 'lr_decay:-1'", NOT_AN_END("\"lr_decay:-1\"")},
    {"until = 'lr_decay:1001'", NOT_AN_END("\"lr_decay:1001\"")},
    {"until = 'lr_decay 1'", NOT_AN_END("\"lr_decay 1\"")},
    {"until = 'lr-decay:2'", NOT_AN_END("\"lr-decay:2\"") "; did you mean \"lr_decay:2\"?"},
    {"until = '0.5'", NOT_AN_END("\"0.5\"")},
    {"until = [0.5]", NOT_AN_END("a list of 1")},
    {"until = nan", NOT_AN_END("nan")},
    {"until = 'lr_decay:3'\n[[phase]]",
     "f.toml:10:9: phase.0.until: there is no such decay, since optimizer.learning_rate.decay_at "
     "has 2 fractions; expected "
     "\"lr_decay:1\" to \"lr_decay:2\""},
    {"until = 'lr_decay:1'\nuntil_epoch = 1\n[[phase]]",
     "f.toml:11:15: phase.0.until_epoch: can't be combined with until; remove one of the two"},
    {"until = 'lr_decay:2'\n[[phase]]\nuntil = 'lr_decay:1'\n[[phase]]",
     "f.toml:12:9: phase.1.until: the phase ends at 0.5 of the run, and the previous phase at "
     "0.75; expected "
     "each phase to end after the previous one"},
    {"until = 'lr_decay:1'\n[[phase]]\nuntil = 0.5\n[[phase]]",
     "f.toml:12:9: phase.1.until: the phase ends at 0.5 of the run, and the previous phase at 0.5; "
     "expected "
     "each phase to end after the previous one"},
    {"until = 'lr_decay:2'",
     "f.toml:10:9: phase.0.until: the phase ends at 0.75 of the run; expected the last phase to "
     "end with the run"},
    {"optimizer = 'adam'", "f.toml:10:13: phase.0.optimizer: found \"adam\"; expected a table"},
    {"optimizer = { kind = 'sgd' }",
     "f.toml:10:15: phase.0.optimizer.kind: unknown key; expected one of momentum, nesterov, "
     "weight_decay, learning_rate_factor, learning_rate"},
    {"optimizer = { momentum = 1 }",
     "f.toml:10:26: phase.0.optimizer.momentum: found 1; expected a number in [0, 1)"},
    {"optimizer = { learning_rate_factor = 0 }",
     "f.toml:10:38: phase.0.optimizer.learning_rate_factor: found 0; expected a number in (0, "
     "1000000]"},
    {"optimizer = { learning_rate = 'low' }",
     "f.toml:10:31: phase.0.optimizer.learning_rate: found \"low\"; expected a number in [0, "
     "1000000]"},
    {"optimizer = { learning_rate = { decay_at = [0.5, 0.5] } }",
     "f.toml:10:44: phase.0.optimizer.learning_rate.decay_at: the fractions are not ascending; "
     "expected each "
     "fraction above the one before"},
    {"optimizer = { momentum = 0, nesterov = true }",
     "f.toml:10:40: phase.0.optimizer.nesterov: is true, but momentum is 0; expected momentum > 0"},
};

BOOST_DATA_TEST_CASE(a_wrong_end_or_optimizer_is_reported_at_its_place,
                     boost::unit_test::data::make(kWrongOptimizers), wrong) {
  const std::string problems = problems_in(kMinimal + kTwoDecays + "[[phase]]\n" + wrong.more);
  BOOST_TEST(problems.substr(0, wrong.problems.size()) == wrong.problems);
  BOOST_TEST(problems.find('\n') == std::string::npos);
}

BOOST_AUTO_TEST_CASE(what_the_scenario_says_may_contradict_a_phase) {
  const std::string phase = kMinimal + kTwoDecays + "[[phase]]\noptimizer = { momentum = 0 }";
  BOOST_TEST(problems_in(phase, {"optimizer.nesterov=true"}) ==
             "f.toml:10:26: phase.0.optimizer.momentum: is 0, but nesterov is true in [optimizer]; "
             "set nesterov = false in this phase as well");
  const std::string end = kMinimal + kTwoDecays + "[[phase]]\nuntil = 'lr_decay:1'\n[[phase]]";
  BOOST_TEST(problems_in(end, {"optimizer.learning_rate.decay_at=[]"}) ==
             "f.toml:10:9: phase.0.until: there is no such decay, since "
             "optimizer.learning_rate.decay_at has 0 fractions; "
             "expected a fraction of training");
}

std::vector<std::int64_t> starts_of_changes(const std::vector<std::string>& overrides) {
  std::vector<std::int64_t> starts_of_changes;
  const std::string three = "[[phase]]\nuntil = 0.25\n[[phase]]\nuntil = 0.8\n[[phase]]\n";
  for (const PhaseParts& phase : assemble(load_phases(three, overrides)).phases)
    starts_of_changes.push_back(phase.start);
  return starts_of_changes;
}

// The step of a decay is the first with the new rate, whatever the length of the run.
BOOST_AUTO_TEST_CASE(a_phase_ends_with_the_step_of_a_decay) {
  using Steps = std::vector<std::int64_t>;
  BOOST_TEST(starts_of_changes({"phase.0.until=lr_decay:1"}) == (Steps{0, 50, 80}), per_element());
  BOOST_TEST(starts_of_changes({"phase.1.until=lr_decay:2", "run.steps=7"}) == (Steps{0, 2, 6}),
             per_element());
  BOOST_TEST(starts_of_changes({"phase.1.until=\"lr_decay:1\""}) == (Steps{0, 25, 50}),
             per_element());
  for (const char* steps : {"run.steps=5", "run.steps=99", "run.steps=1001"}) {
    const Assembly parts = assemble(load_phases(
        "[[phase]]\nuntil = 'lr_decay:1'\n[[phase]]\nuntil = 'lr_decay:2'\n[[phase]]", {steps}));
    for (std::size_t k : {std::size_t{1}, std::size_t{2}}) {
      const std::int64_t start = parts.phases[k].start;
      BOOST_TEST(parts.learning_rate.at(start) < 0.5 * parts.learning_rate.at(start - 1));
    }
  }
}

BOOST_AUTO_TEST_CASE(an_override_of_one_end_stands_against_the_other) {
  const std::string two = "[[phase]]\nuntil_epoch = 1\n[[phase]]\n[run]\nepochs = 4";
  const Scenario s = load_phases(two, {"phase.0.until=lr_decay:1"});
  BOOST_TEST((s.phase[0].until == PhaseEnd(LearningRateDecay{1})));
  BOOST_TEST(!s.phase[0].until_epoch.has_value());
}

BOOST_AUTO_TEST_CASE(both_are_written_and_read_back) {
  const Scenario scenario = load_phases(
      "[[phase]]\nuntil = 'lr_decay:2'\n[[phase]]\n[phase.optimizer]\nmomentum = "
      "0.5\nlearning_rate = 0.25\n");
  const std::string text = to_toml(scenario);
  BOOST_TEST(text.find("[[phase]]\nuntil = \"lr_decay:2\"\n# until_epoch: until is given") !=
             std::string::npos);
  BOOST_TEST(
      text.find("[phase.optimizer]\nmomentum = 0.5\n# nesterov: inherited from the scenario\n# "
                "weight_decay: inherited from the scenario\nlearning_rate_factor = "
                "1.0\n\n[phase.optimizer.learning_rate]\npeak = 0.25\n") != std::string::npos);
  BOOST_TEST((parse_scenario(text, kOrigin) == scenario));
}

// What a phase doesn't give is the scenario's; fractions and epochs are those of the run.
BOOST_AUTO_TEST_CASE(phases_change_what_they_name_of_the_optimizer) {
  const Assembly parts = assemble(load_phases(
      "weight_decay = 0.1\n[[phase]]\nuntil = 0.25\n[[phase]]\nuntil = 0.6\noptimizer = { "
      "nesterov = true, learning_rate_factor = 3 }\n[[phase]]\nuntil = 0.8\n[[phase]]\noptimizer "
      "= { momentum = 0, learning_rate = { peak = 0.4, decay_at = [0.7, 0.9] } }\n"));
  BOOST_TEST(parts.optimizer_changes.size() == 3u);
  const auto& [second, third, fourth] =
      std::tie(parts.optimizer_changes[0], parts.optimizer_changes[1], parts.optimizer_changes[2]);
  BOOST_TEST((second.start == 25 && third.start == 60 && fourth.start == 80));
  const auto sgd = [](const sim::OptimizerChange& change) {
    return std::get<sim::Sgd>(change.optimizer);
  };
  BOOST_TEST((sgd(second).momentum == 0.9 && sgd(second).nesterov && !sgd(third).nesterov));
  BOOST_TEST((sgd(second).weight_decay == 0.1 && sgd(fourth).weight_decay == 0.1));
  BOOST_TEST(sgd(fourth).momentum == 0.0);
  BOOST_TEST((second.rate(49) == 3 * 0.1 && second.rate(50) == 3 * (0.1 * 0.1)));
  BOOST_TEST((third.rate(74) == 0.1 * 0.1 && third.rate(75) == 0.1 * 0.1 * 0.1));
  BOOST_TEST((fourth.rate(80) == 0.4 * 0.1 && fourth.rate(90) == 0.4 * 0.1 * 0.1));
  BOOST_TEST(assemble(load_phases("[[phase]]")).optimizer_changes.empty());
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::scenarios
