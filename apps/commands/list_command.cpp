#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "base/description/tagged.h"
#include "base/errors.h"
#include "models/dataset.h"
#include "models/network.h"
#include "models/partition.h"
#include "models/quadratic.h"
#include "run/resume/numerics_text.h"
#include "scenarios/loading/examples.h"
#include "sim/algorithms/any_rule.h"
#include "sim/algorithms/list.h"
#include "sim/cluster/fabrics/fabric_kinds.h"
#include "sim/cluster/nodes/distribution.h"
#include "sim/cluster/nodes/profiles.h"
#include "topologies/spec.h"

namespace consim::apps {
namespace {

/// Returns the name and description of each alternative of the variant.
template <class Parts>
NamedLines lines_of() {
  NamedLines lines;
  description::for_each_part<Parts>(
      [&](const auto& part) { lines.emplace_back(part.tag(), part.doc); });
  return lines;
}

template <class Parts>
void list_parts() {
  print_columns(lines_of<Parts>());
}

template <class Parts, class More>
void list_parts_and() {
  NamedLines lines = lines_of<Parts>();
  lines.emplace_back(More::part().name, More::part().doc);
  print_columns(lines);
}

void list_devices() {
  for (const std::string& name : sim::device_names())
    print_line(fmt::format("{:<20} {}", name, sim::load_device(name).description));
}

void list_links() {
  for (const std::string& name : sim::link_names()) {
    const sim::LinkProfile link = sim::load_link(name);
    print_line(fmt::format("{:<16} {:>9} {:>13}  {}", name, base::to_string(link.latency),
                           base::to_string(link.bandwidth), link.description));
  }
}

void list_topologies() {
  description::for_each_part<topologies::Family>([](const auto& family) {
    print_text(
        fmt::format("{:<21}  {}\n{:<21}  {}\n", family.name, family.doc, "", family.example));
  });
}

void list_mixing() {
  for (const topologies::MixingRuleInfo& rule : topologies::mixing_rules())
    print_line(fmt::format("{:<17}  {}", rule.name, rule.description));
  print_text(fmt::format("{:<17}  {}\n{:<17}  {}\n", "lazy_RULE",
                         "any rule, averaged with the identity: (I + W) / 2", "FILE.csv",
                         "a custom matrix: n lines of n numbers, or lines row,column,weight"));
}

// Each example starts with a comment, whose first clause serves as its summary.
void list_examples() {
  NamedLines lines;
  for (const base::EmbeddedText& one : scenarios::embedded_examples())
    lines.emplace_back(one.name, one.text.substr(2, one.text.find_first_of(".:\n") - 2));
  print_columns(lines);
}

void list_numerics() {
  NamedLines lines;
  for (const auto& [version, change] : run::numerics_changes())
    lines.emplace_back(fmt::format("since version {}", version), change);
  print_columns(lines);
}

// Prints a custom algorithm's keys, such as "momentum  μ; a number in [0, 1); default `0.9`".
void list_keys(const std::string& library) {
  const auto algorithm = sim::rule_in(std::filesystem::absolute(library).string());
  print_line(algorithm->name() + ": " + algorithm->doc());
  NamedLines lines;
  for (const description::KeyDoc& key : algorithm->keys())
    lines.emplace_back(key.name,
                       fmt::format("{}; {}; default {}", key.doc, key.allowed, key.default_text));
  print_columns(lines);
}

}  // namespace

Command list_command(CLI::App& program) {
  static const std::map<std::string, void (*)()> kLists = {
      {"models", list_parts<models::NetworkConfig>},
      {"datasets", list_parts_and<models::DatasetConfig, models::QuadraticConfig>},
      {"devices", list_devices},
      {"links", list_links},
      {"fabrics", list_parts<sim::FabricConfig>},
      {"topologies", list_topologies},
      {"mixing", list_mixing},
      {"algorithms", list_parts<sim::RuleConfig>},
      {"optimizers", list_parts<sim::Optimizer>},
      {"partitions", list_parts<models::PartitionKind>},
      {"jitter", list_parts<sim::Distribution>},
      {"examples", list_examples},
      {"numerics", list_numerics}};
  const auto in_plural = [](std::string& word) {
    if (word == "topology") word = "topologies";
    if (kLists.contains(word + "s")) word += 's';
    return std::string();
  };
  const auto what = std::make_shared<std::string>();
  CLI::App* app = program.add_subcommand(
      "list", "List the available algorithms, models, datasets, examples and more");
  app->add_option("what", *what,
                  "algorithms|optimizers|models|datasets|partitions|topologies|mixing|devices|"
                  "links|fabrics|jitter|examples|numerics")
      ->required()
      ->transform(CLI::Validator(in_plural, ""))
      ->check(CLI::IsMember(kLists));
  const auto library = std::make_shared<std::string>();
  app->add_option("library", *library, "shared library with a custom algorithm, to list its keys");
  app->footer("Example:\n  consim list links");
  return {app, [what, library] {
            if (!library->empty()) {
              if (*what != "algorithms")
                throw base::InputError(base::Problem{
                    .what = "a library can only contain algorithms",
                    .allowed = "to list its keys, run consim list algorithms " + *library});
              list_keys(*library);
              return int{kDone};
            }
            kLists.at (*what)();
            return int{kDone};
          }};
}

}  // namespace consim::apps
