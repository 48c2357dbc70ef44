// Stored scenarios and run names with former keys and values are read with today's names.
#include "scenarios/loading/renames.h"

#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <ostream>

#include "scenarios/loading/load.h"
#include "scenarios/loading/stored.h"
#include "tests/scenarios/sweep_files.h"

namespace consim::scenarios {
BOOST_AUTO_TEST_SUITE(renames)

namespace {

using Texts = std::vector<std::string>;

const std::string kDigits =
    "topology = { family = 'complete', nodes = 8 }\n"
    "workload = { dataset = 'digits', model = 'mlp' }\n";

/// A line of a scenario, with `@` in the place of the name.
struct Renamed {
  std::string line, former, now;

  std::string with(const std::string& name) const {
    return kDigits + std::string(line).replace(line.find('@'), 1, name) + "\n";
  }
};
std::ostream& operator<<(std::ostream& out, const Renamed& renamed) {
  return out << renamed.line << " with " << renamed.former;
}

const std::string kDevice =
    "{ description = 'd', peak_fp32 = '2 TFLOP/s', memory_bandwidth = '3 GB/s', sources = [], "
    "@ = '7 us' }";

const Renamed kRenamed[] = {
    {"algorithm = { kind = 'streaming_diloco', @ = 2 }", "parts", "fragments"},
    {"algorithm = { kind = 'decoupled_diloco', @ = 2 }", "parts", "fragments"},
    {"algorithm = { kind = 'shatter', @ = 2 }", "pieces", "fragments"},
    {"algorithm = { kind = 'divshare', @ = 2 }", "pieces", "fragments"},
    {"algorithm = { kind = 'streaming_diloco', @ = 0.25 }", "kept", "local_weight"},
    {"algorithm = { kind = 'decoupled_diloco', @ = 0.25 }", "kept", "local_weight"},
    {"algorithm = { kind = 'choco', compression = { kind = '@' } }", "cosine_top_k", "dct_top_k"},
    {"algorithm = { kind = 'demo', compression = { @ = 2 } }", "kept", "k"},
    {"algorithm = { kind = 'demo', compression = { @ = 4 } }", "side", "block_size"},
    {"algorithm.mixing_scale.@ = 0.5", "least", "minimum"},
    {"phase = [{ until = 0.5 }, { algorithm.mixing_scale.@ = 0.5 }]", "least", "minimum"},
    {"cluster.attackers.kind = '@'", "a_little", "alie"},
    {"cluster.attackers.kind = '@'", "copied", "mimic"},
    {"cluster.attackers.kind = '@'", "flipped_labels", "label_flipping"},
    {"cluster.attackers.kind = '@'", "flipped_signs", "sign_flipping"},
    {"cluster.attackers.kind = '@'", "inner_product", "ipm"},
    {"cluster.attackers.kind = '@'", "old", "stale"},
    {"cluster.attackers = { kind = 'noise', @ = 2 }", "deviation", "std"},
    {"cluster.attackers = { kind = 'alie', @ = 2 }", "deviations", "z"},
    {"cluster.device = " + kDevice, "launch_overhead", "kernel_time"},
    {"cluster.device = " + kDevice, "operator_overhead", "call_time"},
    {"cluster.members = { kind = '@', list = [{ node = 1, from = 1 }] }", "given", "scheduled"},
    {"cluster.outages = { kind = '@', list = [{ node = 1, from = '1 s', to = '2 s' }] }", "given",
     "scheduled"},
    {"cluster.outages = { kind = 'random', every = '1 s', @ = '2 s' }", "lasting", "duration"},
    {"algorithm.kind = 'allreduce'\n@.collective = 'halving_doubling'", "algorithm",
     "cluster.network"},
};

BOOST_DATA_TEST_CASE(only_a_stored_scenario_may_have_a_former_name,
                     boost::unit_test::data::make(kRenamed), renamed) {
  const std::string former = renamed.with(renamed.former), now = renamed.with(renamed.now);
  BOOST_TEST(to_toml(stored_scenario(former, "")) == to_toml(stored_scenario(now, "")));
  BOOST_CHECK_NO_THROW(parse_scenario(now, kOrigin));
  BOOST_TEST(problems_in(former).find(renamed.former) != std::string::npos);
}

BOOST_AUTO_TEST_CASE(the_collective_of_the_phases_becomes_that_of_the_network) {
  const auto phases = [](const std::string& second) {
    const std::string phase = "[[phase]]\nalgorithm = { kind = 'allreduce', collective = ";
    return kMinimal + phase + "'halving_doubling' }\nuntil = 0.5\n" + phase + second + " }\n";
  };
  BOOST_TEST(value_of(stored_scenario(phases("'halving_doubling'"), ""),
                      "cluster.network.collective") == "halving_doubling");
  BOOST_CHECK_THROW(stored_scenario(phases("'ring'"), ""), base::InputError);
}

BOOST_AUTO_TEST_CASE(the_same_words_in_other_tables_stay) {
  const Scenario scenario = stored_scenario(
      "name = 'old,age=old,kind=old,parts=3'\nparams = { age = 'old', parts = 3 }\n" + kMinimal +
          "[algorithm]\nkind = 'streaming_diloco'\n[cluster.attackers]\nkind = 'old'\n",
      "");
  BOOST_TEST(scenario.name == "old,age=old,kind=stale,parts=3");
  BOOST_TEST(value_of(scenario, "params.age") == "old");
  BOOST_TEST(value_of(scenario, "params.parts") == "3");
}

BOOST_AUTO_TEST_CASE(the_name_of_a_stored_run_follows_its_own_scenario) {
  const auto name = [](const std::string& stored, const std::string& line) {
    return stored_scenario("name = '" + stored + "'\n" + line + "\n" + kMinimal, "").name;
  };
  BOOST_TEST(name("kept=2", "algorithm.kind = 'demo'") == "k=2");
  BOOST_TEST(name("kept=0.5", "algorithm.kind = 'streaming_diloco'") == "local_weight=0.5");
  BOOST_TEST(name("kept=2", "algorithm.kind = 'dsgd'") == "kept=2");
  BOOST_TEST(name("a,attackers=a_little-2", "cluster.attackers.kind = 'a_little'") ==
             "a,attackers=alie-2");
}

BOOST_AUTO_TEST_CASE(an_upgraded_sweep_keeps_the_names_of_its_results) {
  const Files files(
      "[axes]\ncluster.attackers.kind = ['alie', 'ipm', 'mimic']\n"
      "[[arms]]\nname = 'a'\nset.algorithm.kind = 'shatter'\naxes.algorithm.fragments = [2]\n"
      "[[arms]]\nname = 'b'\nset.algorithm.kind = 'streaming_diloco'\n"
      "axes.algorithm.fragments = [2]\n",
      kMinimal + "[cluster.attackers]\nnodes = [1]\n");
  std::filesystem::create_directories(files.folder.path() / "out");
  for (const char* name : {"a,pieces=2,kind=a_little.h5", "a,pieces=2,kind=ipm.h5.checkpoint",
                           "b,parts=2,kind=inner_product.h5"})
    files.folder.write(std::string("out/") + name, "");
  Texts names;
  for (const SweepPoint& point : files.points()) names.push_back(point.name);
  const Texts expected = {"a,pieces=2,kind=a_little",     "a,pieces=2,kind=ipm",
                          "a,pieces=2,kind=mimic",        "b,parts=2,kind=alie",
                          "b,parts=2,kind=inner_product", "b,parts=2,kind=mimic"};
  BOOST_TEST(names == expected, boost::test_tools::per_element());

  SweepRequest request{.file = files.folder.path() / "s.toml",
                       .directory = files.folder.path() / "out"};
  request.only = {"kind=alie,fragments=2", "b,kind=inner_product"};
  BOOST_TEST(load_sweep(request).size() == 3u);
}

// This table's label is too long, so it ends in a hash of the table's text.
BOOST_AUTO_TEST_CASE(a_shortened_name_is_found_too) {
  const auto outages = [](const std::string& kind) {
    std::string list;
    for (const char* node : {"0", "1", "2", "3"})
      list += std::string("{ node = ") + node + ", from = '1000 ms', to = '2000 ms' },";
    return *description::parse_value("{ kind = '" + kind + "', list = [" + list + "] }", {});
  };
  const base::TemporaryFolder folder;
  const auto part = [&](const std::string& kind) {
    return StoredNames(folder.path()).part("", "outages", {"cluster.outages", {}, outages(kind)});
  };
  const std::string former = part("given");
  BOOST_TEST(former.find('~') != std::string::npos);
  folder.write(former + ",seed=1.h5", "");
  BOOST_TEST(part("scheduled") == former);
}

BOOST_AUTO_TEST_CASE(only_runs_from_before_the_transport_take_the_current_one) {
  const Scenario current = parse_scenario(
      kMinimal, kOrigin, {"cluster.network={link='nvlink2',latency='1 ms',bandwidth='1 GB/s'}"});
  for (const std::int64_t numerics : {12, 13}) {
    Scenario stored = current;
    stored.cluster.network.transport.reset();
    adopt_current(stored, current, numerics);
    BOOST_TEST(differences(stored, current).empty() == (numerics == 12));
  }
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
  BOOST_TEST(value_of(parse_scenario(kMinimal, kOrigin), "topology.neighbors") == "2");
}

BOOST_AUTO_TEST_CASE(a_label_may_omit_its_arm) {
  BOOST_TEST(matching_label("period=4", {"dsgd", "local, period=4"}) == "local, period=4");
  BOOST_TEST(matching_label("period=4", {"a, period=4", "b, period=4"}) == "period=4");
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::scenarios
