// Keys of a scenario that show in what a run does; pictures, so with LibTorch.
#include <fmt/format.h>

#include <algorithm>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <numeric>
#include <ranges>

#include "models/network.h"
#include "tests/run/interruptions.h"
#include "tests/scenarios/loading.h"

namespace consim::run {

using namespace scenarios;
BOOST_AUTO_TEST_SUITE(scenario_execution)

namespace {

using Overrides = std::vector<std::string>;

const std::string kPictures = R"(
[topology]
family = "ring"
nodes = 4
[workload]
dataset = "synthetic_images"
train_samples = 256
test_samples = 100
height = 10
width = 10
model = { name = "mlp", hidden = [8] }
batch_size = 8
[run]
epochs = 2
)";

Scenario pictures(const Overrides& overrides) {
  return parse_scenario(kPictures, kOrigin, overrides);
}

results::ResultFile result_of(const Overrides& overrides, int threads = 1) {
  const base::TemporaryFolder folder;
  const auto output = folder.path() / "run.h5";
  Run(pictures(overrides), {.output = output, .threads = threads}).execute();
  return results::read_result(output);
}

std::uint64_t hash_of(const Overrides& overrides, int threads = 1) {
  return result_of(overrides, threads).summary.totals.trajectory_hash;
}

double sum_of_squares(const std::vector<double>& values) {
  return std::inner_product(values.begin(), values.end(), values.begin(), 0.0);
}

}  // namespace

// Unlike a scheduled checkpoint, a stop can catch a small client while it is skipping steps.
BOOST_AUTO_TEST_CASE(local_epochs_resume_after_a_stop_at_any_step) {
  const Scenario scenario =
      pictures({"topology.family=complete", "cluster.clients=8", "run.epochs=6",
                "workload.partition={kind='unequal',alpha=1.0}",
                "algorithm={kind='fedavg',local_epochs=2}"});
  const results::ResultFile expected = undisturbed(scenario);
  const base::TemporaryFolder folder;
  const auto output = folder.path() / "run.h5";
  int stops = 0;
  for (std::int64_t step = 1;; ++stops) {
    Stopper stopper(step);
    RunOptions options{.output = output};
    options.resume = true;
    options.stop = &stopper.stop;
    const RunSummary summary = Run(scenario, options).execute(&stopper);
    if (summary.status != results::Status::kInterrupted) break;
    step = summary.steps_done + 1;
  }
  BOOST_TEST(stops >= 3);  // at least one per round
  BOOST_TEST(difference(results::read_result(output), expected) == "");
}

// Of a text of 100 MB, all test samples would take a hundred times as long as the first steps.
BOOST_AUTO_TEST_CASE(evaluations_have_at_most_10000_texts_unless_the_scenario_says_otherwise) {
  const auto evaluated = [](const Scenario& scenario) {
    return network_learner_config(scenario, std::get<NetworkWorkload>(scenario.workload))
        .test_samples_evaluated;
  };
  const std::string text = R"(
topology = { family = "ring", nodes = 4 }
workload = { dataset = "text", file = "long.txt", model = "gpt" }
)";
  BOOST_TEST(evaluated(parse_scenario(text, kOrigin, {})) == 10'000);
  BOOST_TEST(evaluated(parse_scenario(text, kOrigin, {"run.test_samples_evaluated=20000"})) ==
             20'000);
  BOOST_TEST(evaluated(pictures({})) > 1'000'000'000);
}

BOOST_AUTO_TEST_CASE(the_pictures_of_one_batch_give_a_timing_only_run_the_times_of_all) {
  const auto machine_of = [](const Scenario& scenario) {
    return make_machine(scenario, make_task(scenario));
  };
  const Machine trained = machine_of(pictures({})),
                timed = machine_of(pictures({"run.timing_only=true"}));
  BOOST_TEST(timed.has_one_batch);
  BOOST_TEST(timed.steps_per_epoch == trained.steps_per_epoch);
  BOOST_TEST((timed.cluster.step_time == trained.cluster.step_time));
  BOOST_TEST(timed.cluster.message_size.count == trained.cluster.message_size.count);
}

BOOST_AUTO_TEST_CASE(augmented_pictures_give_another_trajectory_the_same_for_any_threads) {
  const std::uint64_t augmented = hash_of({"workload.augment=true"});
  BOOST_TEST(augmented != hash_of({}));
  BOOST_TEST(hash_of({}) == hash_of({"workload.augment=false"}));
  BOOST_TEST(augmented == hash_of({"workload.augment=true"}, 2));
}

namespace {

struct Setting {
  const char* name;
  Overrides overrides;
};

std::ostream& operator<<(std::ostream& out, const Setting& setting) { return out << setting.name; }

const Overrides kOutages = {
    "cluster.outages={ kind = \"random\", every = \"50 ms\", duration = \"20 ms\" }"};

const Setting kSettings[] = {
    {"augmented pictures", {"workload.augment=true"}},
    {"ahead", {"algorithm.order=combine_then_adapt", "algorithm.gossip_rounds=2"}},
    {"all-reduce", {"algorithm.kind=allreduce"}},
    {"power gossip", {"algorithm.kind=power_gossip"}},
    {"event-triggered", {"algorithm.kind=event_triggered", "algorithm.threshold=0.3"}},
    {"lost messages",
     {kOutages[0],
      "cluster.network.loss={ kind = \"messages\", probability = 0.1, timeout = \"1 ms\" }",
      "cluster.stragglers={ kind = \"nodes\", slow = { 3 = 5.0 } }"}},
    {"flows",
     {kOutages[0], "cluster.network.sharing=flows",
      "cluster.network.fabric={ kind = \"fat_tree\", hosts_per_switch = 2, oversubscription = 2 }",
      "cluster.network.loss={ probability = 0.1, timeout = \"1 ms\" }"}},
};

}  // namespace

BOOST_DATA_TEST_CASE(a_network_with_batch_norm_has_the_same_bits_after_interruptions,
                     boost::unit_test::data::make(kSettings), setting) {
  Overrides overrides = {"workload.model={ name = \"resnet8\", width = 4 }",
                         "cluster.jitter={ kind = \"lognormal\", sigma = 0.2 }",
                         "optimizer={ momentum = 0.9, nesterov = true, learning_rate = 0.05 }",
                         "workload.train_samples=128",
                         "run.epochs=3",
                         "run.checkpoint_every_epochs=1"};
  overrides.insert(overrides.end(), setting.overrides.begin(), setting.overrides.end());
  // Three epochs have 12 steps.
  const results::ResultFile found = interrupted(pictures(overrides), {6, 7, 11});
  BOOST_TEST(difference(found, undisturbed(pictures(overrides))) == "");
}

// Checkpoints come by the host's time too, here at every step, and change nothing.
BOOST_AUTO_TEST_CASE(a_run_that_dies_without_warning_resumes_from_its_last_checkpoint) {
  const base::TemporaryFolder folder;
  RunOptions options{.output = folder.path() / "run.h5", .checkpoint_seconds = 0};
  Breaker breaker(5);
  BOOST_CHECK_THROW(Run(pictures({}), options).execute(&breaker), std::runtime_error);
  options.resume = true;
  const RunSummary summary = Run(pictures({}), options).execute();
  BOOST_TEST(summary.trajectory_hash == hash_of({}));
  // Without its checkpoint a longer run isn't replaced.
  std::filesystem::remove(folder.path() / "run.h5");
  BOOST_CHECK_THROW(Run(pictures({}), options).execute(&breaker), std::runtime_error);
  std::filesystem::remove(folder.path() / "run.h5.checkpoint");
  BOOST_CHECK_EXCEPTION(Run(pictures({}), options).execute(), base::InputError,
                        [](const base::InputError& error) {
                          return std::string(error.what()).find("is missing") != std::string::npos;
                        });
}

BOOST_AUTO_TEST_CASE(an_exception_on_the_way_leaves_a_file_that_says_so_and_all_rows_before) {
  const base::TemporaryFolder folder;
  const auto output = folder.path() / "run.h5";
  Breaker breaker(5);
  Run run(pictures({}), {.output = output});
  BOOST_CHECK_THROW(run.execute(&breaker), std::runtime_error);
  const results::ResultFile file = results::read_result(output);
  BOOST_TEST((file.summary.access == results::Access::kPlain));
  BOOST_TEST((file.summary.status == results::Status::kFailed));
  BOOST_TEST(file.summary.reason == "internal error: broken");
  BOOST_TEST(file.steps.size() == 5u);
  BOOST_TEST(file.nodes.size() == 4u);
  BOOST_TEST(file.phases.size() == 1u);
}

// All nodes have the averaged model after an all-reduce, and an mlp has no buffers.
BOOST_AUTO_TEST_CASE(after_an_all_reduce_every_nodes_model_is_as_good_as_the_averaged_one) {
  const auto file = result_of({"algorithm.kind=allreduce", "run.evaluate_local_models=always"});
  BOOST_TEST(file.evaluations.size() == 3u);
  for (const results::EvaluationRow& row : file.evaluations | std::views::drop(1)) {
    BOOST_TEST(row.test_accuracy > 0);
    BOOST_TEST(row.local_test_accuracy_mean == row.test_accuracy);
    BOOST_TEST(row.local_test_accuracy_min == row.test_accuracy);
    BOOST_TEST(row.local_test_accuracy_max == row.test_accuracy);
  }
}

BOOST_AUTO_TEST_CASE(nodes_own_models_are_evaluated_on_a_subset_when_the_key_says) {
  const auto at_the_end = result_of({"run.local_samples=7"}).evaluations;
  BOOST_TEST(std::isnan(at_the_end.at(1).local_test_accuracy_mean));
  const double sevenths = 7 * at_the_end.at(2).local_test_accuracy_max;
  BOOST_TEST(sevenths == std::round(sevenths), boost::test_tools::tolerance(1e-15));
  BOOST_TEST(at_the_end[2].local_test_accuracy_min <= at_the_end[2].local_test_accuracy_mean);
  for (const char* none : {"run.evaluate_local_models=never", "run.local_samples=0"})
    BOOST_TEST(std::isnan(result_of({none}).evaluations.at(2).local_test_accuracy_mean), none);
}

// To the rounding of sums of a few thousand floats in double.
BOOST_AUTO_TEST_CASE(layers_and_nodes_of_an_evaluation_add_up_to_those_of_its_step) {
  const auto file = result_of({"run.record_every_steps=1", "run.evaluate_local_models=always"});
  BOOST_TEST(file.layers.size() == 4u);  // an mlp's two weights and biases
  BOOST_TEST(file.layers.at(1).offset == file.layers.at(0).size);
  BOOST_TEST(file.layer_rows.size() == file.evaluations.size());
  BOOST_TEST(file.node_evaluations.size() == file.evaluations.size());
  const auto tolerance = boost::test_tools::tolerance(1e-12);
  for (std::size_t i = 1; i < file.evaluations.size(); ++i) {
    const results::EvaluationRow& row = file.evaluations[i];
    const results::StepRow& step = file.steps.at(static_cast<std::size_t>(row.step) - 1);
    const results::NodeEvaluationRow& nodes = file.node_evaluations[i];
    const double square = step.consensus_distance * step.consensus_distance;
    BOOST_TEST(sum_of_squares(file.layer_rows[i].consensus_distance) == square, tolerance);
    BOOST_TEST(sum_of_squares(nodes.distance) / 4 == square, tolerance);
    BOOST_TEST(sum_of_squares(nodes.theta) / 4 == step.theta * step.theta, tolerance);
    BOOST_TEST(std::ranges::max(nodes.local_test_accuracy) == row.local_test_accuracy_max);
    BOOST_TEST(row.generalization_gap == row.train_accuracy - row.test_accuracy);
    BOOST_TEST(std::isnan(row.mean_model_gradient_norm));
  }
}

BOOST_AUTO_TEST_CASE(the_averaged_models_gradient_is_taken_on_samples_that_the_key_counts) {
  const auto few = result_of({"run.gradient_samples=5"}),
             many = result_of({"run.gradient_samples=90"});
  BOOST_TEST(few.evaluations.at(1).mean_model_gradient_norm > 0);
  BOOST_TEST(many.evaluations.at(1).mean_model_gradient_norm > 0);
  BOOST_TEST(few.evaluations[1].mean_model_gradient_norm !=
             many.evaluations[1].mean_model_gradient_norm);
  BOOST_TEST(few.summary.totals.trajectory_hash == many.summary.totals.trajectory_hash);
}

// The training data's batch statistics lie near the running means of the nodes, but aren't these.
BOOST_AUTO_TEST_CASE(recomputed_batch_norm_statistics_change_evaluations_alone) {
  const Overrides network = {"workload.model={name = \"resnet8\", width = 2}"};
  Overrides recompute = network;
  recompute.emplace_back("run.batch_norm_statistics=recompute");
  const auto average = result_of(network);
  const auto own = result_of(recompute);
  BOOST_REQUIRE(own.steps.size() == average.steps.size());
  for (std::size_t i = 0; i < own.steps.size(); ++i) {
    BOOST_TEST(own.steps[i].train_loss == average.steps[i].train_loss);
    BOOST_TEST(own.steps[i].consensus_distance == average.steps[i].consensus_distance);
  }
  for (const int threads : {1, 3}) {
    const auto again = result_of(recompute, threads);
    for (std::size_t i = 1; i < 3; ++i) {
      BOOST_TEST(again.evaluations.at(i).test_loss == own.evaluations.at(i).test_loss);
      BOOST_TEST(again.evaluations[i].test_loss != average.evaluations.at(i).test_loss);
      BOOST_TEST(std::isfinite(again.evaluations[i].test_loss));
    }
  }
}

BOOST_AUTO_TEST_CASE(every_network_of_the_list_is_a_model_of_a_scenario) {
  description::for_each_part<models::NetworkConfig>([](const auto& part) {
    const Overrides overrides = {"workload.model=" + part.tag(), "workload.height=32",
                                 "workload.width=32"};
    BOOST_TEST(problems_in(kPictures, overrides) == "");
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace consim::run
