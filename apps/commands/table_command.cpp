#include <memory>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "run/results/run_table.h"

namespace consim::apps {

Command table_command(CLI::App& program) {
  const auto options = std::make_shared<run::TableRequest>();
  CLI::App* app = program.add_subcommand(
      "table", "Compare runs: mean ± standard deviation over seeds, grouped by scenario keys");
  app->add_option("results", options->results, "result files, or folders of them")->required();
  app->add_option("--rows", options->rows,
                  "scenario key with one row per value (default: one row per group of runs that "
                  "differ only in their seeds)");
  app->add_option("--columns", options->columns, "scenario key with one column per value");
  add_repeated_option(*app, "--value", options->values,
                      "metric to show (default: the test metric, or else the loss), such as "
                      "simulated_seconds, steps/consensus_distance:max, phases/mean_rounds:0, "
                      "layers/consensus_distance[NAME], "
                      "node_evaluations/distance[max], topology.diameter, test_accuracy@60s, or a "
                      "scenario key, such as a tuned optimizer.learning_rate; "
                      "repeatable without --columns");
  app->add_option("--baseline", options->baseline,
                  "row to compare the others with: adds the mean difference over common seeds, and "
                  "the p-value of a paired t-test");
  add_label_option(*app, options->labels);
  app->add_option("--format", options->format, "text, csv, markdown or latex")
      ->check(CLI::IsMember(run::kTableFormats))
      ->capture_default_str();
  app->footer(
      "Runs with the same row and column share a cell, for example runs with different seeds.\n"
      "A cell shows mean ± standard deviation (number of runs). Accuracies and\n"
      "generalization_gap are in percent, except in CSV.\n\n"
      "Keys: * matches any phase index, so phase.*.algorithm.control.fraction is the value from\n"
      "the phase that sets it.\n\n"
      "Values: [GROUP/]COLUMN[:HOW][@BUDGET]. HOW is last (the default), first, min, max, mean,\n"
      "sum or a row index. BUDGET is a simulated time, the total bytes sent or a target, such as\n"
      "60s, 2GB or test_accuracy>=80%. Only rows up to that point count, so\n"
      "simulated_time@test_accuracy>=80% is the time to that accuracy;\n"
      "simulated_time_with_average adds the all-reduce that forms the averaged model. layers and\n"
      "node_evaluations have several values per row: select with COLUMN[WHICH], where WHICH is a\n"
      "layer name, a layer or node index, or min, max, mean or sum. A custom or logged metric\n"
      "goes by its own name, as in val/loss:min.\n\n"
      "Example:\n"
      "  consim table results/ --rows name --value test_accuracy --value simulated_seconds");
  return {app, [options] {
            print_text(formatted(tabulate(*options, print_one_note), options->format));
            return int{kDone};
          }};
}

}  // namespace consim::apps
