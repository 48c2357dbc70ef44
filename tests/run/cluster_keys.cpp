// What each key of the cluster declares about its effect, against real runs.
#include <boost/test/unit_test.hpp>
#include <map>
#include <string>
#include <vector>

#include "base/files.h"
#include "run/compare/method.h"
#include "run/execute.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/scenario_schema.h"
#include "sim/results/reader.h"

namespace consim::run {
BOOST_AUTO_TEST_SUITE(cluster_keys_declare_their_effect)

namespace {

using description::Affects;

// For each key, a table [cluster] that changes it.
const std::map<std::string, std::string> kChanged = {
    {"device", "device='rtx-4090'"},
    {"precision", "precision='mixed'"},
    {"step_time", "step_time=['1 ms','9 ms','1 ms','2 ms']"},
    {"message_size", "message_size='1 MB'"},
    {"jitter", "jitter={kind='pareto',shape=3}"},
    {"stragglers", "stragglers={kind='nodes',slow={1=3.0}}"},
    {"outages", "outages={kind='scheduled',list=[{node=1,from='0 ms',to='2 ms'}]}"},
    {"members", "members={kind='scheduled',list=[{node=1,from=2}]}"},
    {"attackers", "attackers={kind='sign_flipping',fraction=0.25}"},
    {"clients", "clients=8"},
    {"participants", "clients=8,participants=[[4,5,6,7]]"},
    {"client_speeds", "clients=8,client_speeds.latency='2 ms'"},
    {"client_state", "clients=8,client_state.owner='node'"},
    {"network.link", "network.link='ethernet-1g'"},
    {"network.latency", "network.latency='7 ms'"},
    {"network.bandwidth", "network.bandwidth='1 Mbit/s'"},
    {"network.sharing", "network.sharing='none'"},
    {"network.overhead", "network.overhead='1 ms'"},
    {"network.host_bandwidth", "network.host_bandwidth='1 Mbit/s'"},
    {"network.collective", "network.collective='butterfly'"},
    {"network.bucket", "network.bucket='16 B'"},
    {"network.server_bandwidth", "network.server_bandwidth='1 Mbit/s'"},
    {"network.loss.kind", "network.loss.kind='messages'"},
    {"network.loss.probability", "network.loss={kind='messages',probability=0.5}"},
    {"network.loss.timeout", "network.loss.timeout='7 ms'"},
    {"network.fabric", "network={sharing='flows',fabric={kind='fat_tree',hosts_per_switch=2}}"},
    {"network.port", "network={sharing='flows',port='1 Mbit/s'}"},
    {"network.upload", "network.upload='1 Mbit/s'"},
    {"network.links", "network={sharing='flows',links=[{link='all',bandwidth='1 Mbit/s'}]}"},
    {"network.tcp", "network.tcp.enabled=false"},
    {"network.window", "network={sharing='flows',window='1 kB'}"},
    {"network.hosts", "network={sharing='flows',hosts=[0,0,1,2]}"},
    {"network.servers", "network.servers={gpus=2}"},
    {"network.nccl", "network.nccl={latency='1 ms',bandwidth='1 Mbit/s'}"},
    {"network.transport", "network.transport={direct=true}"}};

scenarios::Scenario scenario_with(const std::string& cluster, const std::string& algorithm) {
  return scenarios::parse_scenario(
      "topology = { family = 'complete', nodes = 4 }\nworkload = { dataset = 'quadratic' "
      "}\nrun.steps = 6",
      {}, {"cluster={" + cluster + "}", "algorithm.kind=" + algorithm});
}

results::ResultFile result_of(const scenarios::Scenario& scenario) {
  const base::TemporaryFolder folder;
  Run(scenario, {.output = folder.path() / "run.h5", .threads = 1}).execute();
  return results::read_result(folder.path() / "run.h5");
}

double final_loss(const scenarios::Scenario& scenario) {
  return result_of(scenario).evaluations.back().train_loss;
}

void require_settings(const std::vector<description::KeyDoc>& keys, const std::string& table) {
  for (const description::KeyDoc& key : keys) {
    if (kChanged.contains(table + key.name)) continue;
    BOOST_TEST(!key.inner.empty(), table << key.name << " needs an entry in kChanged");
    require_settings(key.inner, table + key.name + ".");
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(each_key_has_a_setting) {
  require_settings(scenarios::cluster_format().inner, "");
}

BOOST_AUTO_TEST_CASE(a_training_that_serves_all_clusters_has_the_loss_of_the_real_one) {
  std::vector<std::string> coupled;
  for (const auto& [key, setting] : kChanged) BOOST_TEST_CONTEXT(key) {
      const scenarios::Scenario real =
          scenario_with(setting, setting.starts_with("clients") ? "fedavg" : "dsgd");
      scenarios::Scenario shared = real;
      shared.cluster = any_cluster(real.cluster);
      if (changes_key(real.cluster, Affects::kTrainingAndTime))
        coupled.push_back(key);
      else
        BOOST_TEST(final_loss(shared) == final_loss(real));
    }
  const std::vector<std::string> expected = {"client_speeds", "members", "network.loss.probability",
                                             "outages"};
  BOOST_TEST(coupled == expected, boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(only_keys_that_declare_it_make_the_time_depend_on_the_seed) {
  for (const auto& [key, setting] : kChanged) BOOST_TEST_CONTEXT(key) {
      scenarios::Scenario scenario =
          scenario_with(setting, setting.starts_with("clients") ? "fedavg" : "dsgd");
      if (changes_key(scenario.cluster, Affects::kTrainingAndTime) ||
          changes_key(scenario.cluster, Affects::kRandomTime))
        continue;
      const double first = result_of(scenario).summary.totals.simulated_seconds;
      ++scenario.seed;
      BOOST_TEST(result_of(scenario).summary.totals.simulated_seconds == first);
    }
}

BOOST_AUTO_TEST_CASE(a_key_without_a_declaration_can_affect_the_training) {
  BOOST_TEST((description::Key{}.affects == Affects::kTrainingAndTime));
}

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::run
