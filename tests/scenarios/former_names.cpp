// Names that keys had in earlier versions: a scenario with them is the one with today's names.
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <ostream>

#include "base/description/document.h"
#include "base/description/fields.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/scenario_schema.h"
#include "tests/scenarios/sweep_files.h"

namespace consim::scenarios {
BOOST_AUTO_TEST_SUITE(former_names)

namespace {

using Texts = std::vector<std::string>;

const std::string kFigures =
    "description = 'd', peak_fp32 = '2 TFLOP/s', memory_bandwidth = '3 GB/s', sources = []";

/// What follows kMinimal, from its sixth line on, with the former name and with today's.
struct Renamed {
  std::string former, now;
  Texts notes;
};
std::ostream& operator<<(std::ostream& out, const Renamed& renamed) {
  return out << renamed.former;
}

const Renamed kRenamed[] = {
    {"[algorithm]\nkind = 'allreduce'\ncollective = 'halving_doubling'\n",
     "[algorithm]\nkind = 'allreduce'\n[cluster.network]\ncollective = 'halving_doubling'\n",
     {"f.toml:8:1: algorithm.collective is now called cluster.network.collective"}},
    {"[[phase]]\nuntil = 0.5\nalgorithm = { kind = 'allreduce', collective = 'halving_doubling' }\n"
     "[[phase]]\nalgorithm = { kind = 'allreduce', collective = 'halving_doubling' }\n",
     "[[phase]]\nuntil = 0.5\nalgorithm = { kind = 'allreduce' }\n"
     "[[phase]]\nalgorithm = { kind = 'allreduce' }\n"
     "[cluster.network]\ncollective = 'halving_doubling'\n",
     {"f.toml:8:35: phase.0.algorithm.collective is now called cluster.network.collective",
      "f.toml:10:35: phase.1.algorithm.collective is now called cluster.network.collective"}},
    {"[cluster]\ndevice = { launch_overhead = '7 us', " + kFigures + " }\n",
     "[cluster]\ndevice = { kernel_time = '7 us', " + kFigures + " }\n",
     {"f.toml:7:12: cluster.device.launch_overhead is now called cluster.device.kernel_time"}},
    {"[cluster]\ndevice = { operator_overhead = '59 us', " + kFigures + " }\n",
     "[cluster]\ndevice = { call_time = '59 us', " + kFigures + " }\n",
     {"f.toml:7:12: cluster.device.operator_overhead is now called cluster.device.call_time; host "
      "and device time now overlap instead of adding up"}},
};

Texts notes_of(const std::string& text, const Texts& overrides = {}) {
  const base::TemporaryFolder folder;
  const std::string file = folder.write("f.toml", text).string();
  Texts notes;
  load_scenario(file, overrides, &notes);
  for (std::string& note : notes)
    if (note.starts_with(file)) note.erase(0, file.size() - std::string("f.toml").size());
  return notes;
}

BOOST_DATA_TEST_CASE(a_former_name_is_read_as_the_name_of_today,
                     boost::unit_test::data::make(kRenamed), renamed) {
  const Scenario scenario = parse_scenario(kMinimal + renamed.former, kOrigin);
  BOOST_TEST((scenario == parse_scenario(kMinimal + renamed.now, kOrigin)));
  BOOST_TEST((scenario != parse_scenario(kMinimal, kOrigin)));
  BOOST_TEST(notes_of(kMinimal + renamed.former) == renamed.notes,
             boost::test_tools::per_element());
  BOOST_TEST(notes_of(kMinimal + renamed.now).empty());
  BOOST_TEST(notes_of(to_toml(scenario)).empty());
}

BOOST_AUTO_TEST_CASE(every_former_name_is_tried_here) {
  std::string tried;
  for (const Renamed& renamed : kRenamed) tried += renamed.former;
  for (const description::MovedKey& key : moved_scenario_keys())
    BOOST_TEST(tried.find(key.former.name.substr(key.former.name.rfind('.') + 1)) !=
               std::string::npos);
  for (const description::Key& key : sim::Device::keys().keys())
    for (const description::FormerName& former : key.former)
      BOOST_TEST(tried.find(former.name) != std::string::npos);
}

BOOST_AUTO_TEST_CASE(overrides_and_axes_may_have_former_names) {
  const std::string all_reduce = kMinimal + "[algorithm]\nkind = 'allreduce'\n";
  const std::string with_now =
      all_reduce + "[cluster.network]\ncollective = 'recursive_doubling'\n";
  const auto collective = [](const std::string& text, const Texts& overrides) {
    return value_of(parse_scenario(text, kOrigin, overrides), "cluster.network.collective");
  };
  BOOST_TEST(collective(with_now, {"algorithm.collective=halving_doubling"}) == "halving_doubling");
  BOOST_TEST(collective(all_reduce + "collective = 'halving_doubling'\n",
                        {"cluster.network.collective=fastest"}) == "fastest");
  BOOST_TEST(collective(all_reduce, {"algorithm.collective=halving_doubling",
                                     "cluster.network.collective=fastest"}) == "fastest");
  BOOST_TEST(
      notes_of(all_reduce, {"algorithm.collective=ring"}) ==
          Texts{"--set[1]:1:1: algorithm.collective is now called cluster.network.collective"},
      boost::test_tools::per_element());

  const Files sweep("[axes]\nalgorithm.collective = ['ring', 'halving_doubling']\n", all_reduce);
  Texts notes;
  const auto points = load_sweep(sweep.folder.path() / "s.toml", sweep.folder.path(), {}, &notes);
  BOOST_TEST(points.at(1).name == "collective=halving_doubling");
  BOOST_TEST(value_of(points[1].scenario, "cluster.network.collective") == "halving_doubling");
  BOOST_TEST(notes == Texts{(sweep.folder.path() / "s.toml").string() +
                            ":3:11: algorithm.collective is now called cluster.network.collective"},
             boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(both_names_of_a_key_are_refused) {
  BOOST_TEST(problems_in(kMinimal + "[algorithm]\nkind = 'allreduce'\ncollective = 'ring'\n"
                                    "[cluster.network]\ncollective = 'ring'\n") ==
             "f.toml:8:1: algorithm.collective: given twice; it is the former name of "
             "cluster.network.collective");
  BOOST_TEST(problems_in(kMinimal + "[[phase]]\nuntil = 0.5\nalgorithm = { kind = 'allreduce', "
                                    "collective = 'ring' }\n[[phase]]\nalgorithm = { kind = "
                                    "'allreduce', collective = 'halving_doubling' }\n") ==
             "f.toml:10:35: phase.1.algorithm.collective: conflicts with "
             "phase.0.algorithm.collective; it is the former name of cluster.network.collective");
  BOOST_TEST(problems_in(kMinimal +
                         "[cluster]\ndevice = { call_time = '1 us', operator_overhead = "
                         "'1 us', " +
                         kFigures + " }\n") ==
             "f.toml:7:32: cluster.device.call_time: given twice; \"operator_overhead\" is the "
             "former name of \"call_time\"");
}

BOOST_AUTO_TEST_CASE(a_wrong_value_is_told_where_it_stands) {
  BOOST_TEST(problems_in(kMinimal + "[algorithm]\nkind = 'allreduce'\ncollective = 'star'\n") ==
             "f.toml:8:14: algorithm.collective (now cluster.network.collective): found \"star\"; "
             "expected \"ring\", \"hierarchical\", \"halving_doubling\", \"recursive_doubling\", "
             "\"fastest\", \"pipelined_ring\", \"nccl\", \"butterfly\", \"backend\" or \"gloo\"");
}

BOOST_AUTO_TEST_CASE(stored_scenarios_are_read_without_notes) {
  const std::string stored = kMinimal + "[algorithm]\nkind = 'allreduce'\ncollective = 'ring'\n";
  Texts notes = {"before"};
  parse_scenario(stored, kOrigin, {}, &notes);
  BOOST_TEST(notes.empty());
  parse_scenario(stored, kOrigin, {"algorithm.collective=fastest"}, &notes);
  BOOST_TEST(notes.size() == 1u);
}

BOOST_AUTO_TEST_CASE(a_profiles_file_may_have_former_names) {
  const base::TemporaryFolder folder;
  const auto device = folder.write("d.toml",
                                   "launch_overhead = '7 us'\ndescription = 'd'\npeak_fp32 = '2 "
                                   "TFLOP/s'\nmemory_bandwidth = '3 GB/s'\nsources = []\n");
  const auto file =
      folder.write("s.toml", kMinimal +
                                 "[cluster]\ndevice = ['./d.toml', './d.toml', './d.toml', "
                                 "'./d.toml']\n");
  Texts notes;
  const Scenario scenario = load_scenario(file, {}, &notes);
  BOOST_TEST((std::get<sim::Device>(scenario.cluster.device[0]).kernel_time ==
              std::chrono::microseconds(7)));
  BOOST_TEST(notes == Texts{device.string() + ":1:1: launch_overhead is now called kernel_time"},
             boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(values_are_found_under_former_names) {
  const Scenario scenario = parse_scenario(
      kMinimal + "[cluster]\ndevice = { kernel_time = '7 us', " + kFigures + " }\n", kOrigin);
  BOOST_TEST(value_of(scenario, "algorithm.collective") == "nccl");
  BOOST_TEST(value_of(scenario, "phase.*.algorithm.collective") == "nccl");
  BOOST_TEST(heading_of(scenario, "algorithm.collective") == "nccl");
  BOOST_TEST(value_of(scenario, "cluster.device.launch_overhead") == "7 us");
}

// Overrides in their former and their current spelling.
const std::vector<std::pair<std::string, std::string>> kRespelled = {
    {"cluster.attackers={kind='a_little',deviations=2}", "cluster.attackers={kind='alie',z=2}"},
    {"cluster.attackers={kind='inner_product'}", "cluster.attackers={kind='ipm'}"},
    {"cluster.attackers={kind='flipped_signs'}", "cluster.attackers={kind='sign_flipping'}"},
    {"cluster.attackers={kind='flipped_labels'}", "cluster.attackers={kind='label_flipping'}"},
    {"cluster.attackers={kind='old'}", "cluster.attackers={kind='stale'}"},
    {"cluster.attackers={kind='copied'}", "cluster.attackers={kind='mimic'}"},
    {"cluster.attackers={kind='noise',deviation=2}", "cluster.attackers={kind='noise',std=2}"},
    {"cluster.outages={kind='random',every='1 s',lasting='2 s'}",
     "cluster.outages={kind='random',every='1 s',duration='2 s'}"},
    {"cluster.outages={kind='given',list=[{node=1,from='1 s',to='2 s'}]}",
     "cluster.outages={kind='scheduled',list=[{node=1,from='1 s',to='2 s'}]}"},
    {"cluster.members={kind='given',list=[{node=1,from=1}]}",
     "cluster.members={kind='scheduled',list=[{node=1,from=1}]}"},
    {"algorithm.mixing_scale.least=0.5", "algorithm.mixing_scale.minimum=0.5"},
    {"algorithm={kind='streaming_diloco',parts=2,kept=0.25}",
     "algorithm={kind='streaming_diloco',fragments=2,local_weight=0.25}"},
    {"algorithm={kind='decoupled_diloco',parts=2,kept=0.25}",
     "algorithm={kind='decoupled_diloco',fragments=2,local_weight=0.25}"},
    {"algorithm={kind='shatter',pieces=2}", "algorithm={kind='shatter',fragments=2}"},
    {"algorithm={kind='divshare',pieces=2}", "algorithm={kind='divshare',fragments=2}"},
    {"algorithm={kind='choco',compression='cosine_top_k'}",
     "algorithm={kind='choco',compression='dct_top_k'}"},
    {"algorithm={kind='demo',compression={kept=2,side=4}}",
     "algorithm={kind='demo',compression={k=2,block_size=4}}"},
};

BOOST_AUTO_TEST_CASE(both_spellings_are_the_same_scenario_without_a_note) {
  const std::string digits =
      "[topology]\nfamily = 'complete'\nnodes = 8\n[workload]\ndataset = 'digits'\nmodel = 'mlp'\n";
  std::string tested;
  for (const auto& [former, now] : kRespelled) {
    Texts notes;
    const Scenario scenario = parse_scenario(digits, kOrigin, {former}, &notes);
    BOOST_TEST(to_toml(scenario) == to_toml(parse_scenario(digits, kOrigin, {now})), former);
    BOOST_TEST(to_toml(scenario) != to_toml(parse_scenario(digits, kOrigin)), former);
    BOOST_TEST((parse_scenario(to_toml_as_spelled(scenario), kOrigin) == scenario), former);
    BOOST_TEST(notes.empty(), former);
    BOOST_TEST(spelled_alike(former, now, scenario_spellings()), former);
    tested += former;
  }
  for (const description::Spelling& one : scenario_spellings())
    BOOST_TEST(tested.find(one.former) != std::string::npos, one.former);
}

BOOST_AUTO_TEST_CASE(american_spellings_are_read_and_the_released_ones_are_written) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"topology={family='ring',nodes=8,neighbors=4}", "neighbours = 4"},
      {"topology={family='watts_strogatz',nodes=8,neighbors=4,rewire=0}", "neighbours = 4"},
      {"workload={dataset='multi30k',model='transformer',tokenized=false}", "tokenised = false"}};
  for (const auto& [given, written] : cases)
    BOOST_TEST(
        to_toml(parse_scenario(kMinimal, kOrigin, {given})).find(written) != std::string::npos,
        given);
}

BOOST_AUTO_TEST_CASE(labels_match_in_either_spelling) {
  BOOST_TEST(matching_label("a_little", {"ipm", "alie"}) == "alie");
  BOOST_TEST(matching_label("period=4", {"dsgd", "local, period=4"}) == "local, period=4");
  BOOST_TEST(matching_label("period=4", {"a, period=4", "b, period=4"}) == "period=4");
  BOOST_TEST(matching_label("old", {"stale", "old"}) == "old");
  BOOST_TEST(matching_label("bold", {"bstale"}) == "bold");
  BOOST_TEST(matching_label("a_little", {"alie, z=2"}) == "a_little");
}

BOOST_AUTO_TEST_CASE(a_sweep_adopts_results_of_the_other_spelling) {
  const Files files(
      "[axes]\ncluster.attackers.kind = ['alie', 'inner_product', 'mimic']\n"
      "algorithm.mixing_scale.minimum = [0.5]\n",
      kMinimal + "[cluster.attackers]\nnodes = [1]\n");
  BOOST_TEST(files.points().at(0).name == "kind=alie,minimum=0.5");
  std::filesystem::create_directories(files.folder.path() / "out");
  files.folder.write("out/kind=a_little,least=0.5.h5", "");
  files.folder.write("out/kind=ipm,least=0.5.h5.checkpoint", "");
  const std::vector<SweepPoint> points = files.points();
  BOOST_TEST(points.at(0).name == "kind=a_little,least=0.5");
  BOOST_TEST(points.at(0).scenario.name == "kind=a_little,least=0.5");
  BOOST_TEST(points.at(1).name == "kind=ipm,least=0.5");
  BOOST_TEST(points.at(2).name == "kind=mimic,least=0.5");

  SweepRequest request{.file = files.folder.path() / "s.toml",
                       .directory = files.folder.path() / "out"};
  request.only = {"kind=alie,minimum=0.5", "kind=copied"};
  BOOST_TEST(load_sweep(request).size() == 2u);
  request.overrides = {"algorithm.mixing_scale.least=0.25"};
  BOOST_CHECK_THROW(load_sweep(request), base::InputError);
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::scenarios
