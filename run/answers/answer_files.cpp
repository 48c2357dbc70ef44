#include "run/answers/answer_files.h"

#include <fmt/format.h>

#include <fstream>
#include <numeric>
#include <utility>
#include <variant>

#include "analysis/aligned_text.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/printable.h"
#include "run/batch/shared_folder.h"
#include "run/timing/retiming.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/scenario_schema.h"
#include "scenarios/schema/secrets.h"
#include "sim/cluster/client_speeds.h"
#include "sim/cluster/ddp.h"
#include "sim/cluster/network_cost.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;
using description::Table;
using description::Value;

void drop_defaults(Table& table, const Table& usual) {
  std::erase_if(table.entries, [&](description::Entry& entry) {
    const description::Entry* other = usual.find(entry.key);
    if (other == nullptr) return false;
    if (print_value(other->value) == print_value(entry.value)) return true;
    auto* inner = entry.value.get<Table>();
    const auto* usual_inner = other->value.get<Table>();
    if (inner != nullptr && usual_inner != nullptr && inner->section)
      drop_defaults(*inner, *usual_inner);
    return false;
  });
}

// JSON has no comments, so its first key stands for the mark.
std::string mark_of(const fs::path& path, Author author) {
  const std::string words = fmt::format("Written by consim {}", author.command);
  if (path.extension() == ".json") return "{\n  \"summary\":";
  if (path.extension() == ".svg") return "<!-- " + words + ". -->\n";
  if (path.extension() == ".tex") return "% " + words + ". It needs \\usepackage{booktabs}.\n";
  return "# " + words + ", which replaces this file. To change it, make a copy.\n";
}

std::string as_lines(const Lines& sentences, const char* start = "") {
  std::string text;
  for (const std::string& sentence : sentences) text += start + base::printable(sentence) + '\n';
  return text;
}

}  // namespace

// Another process of the same call may remove the file at any time.
void require_own(const fs::path& path, Author author, const std::string& scenario) {
  const std::string mark = mark_of(path, author);
  std::ifstream file(path);
  std::string start(mark.size(), '\0');
  if (file && !(file.read(start.data(), std::ssize(start)) && start == mark))
    base::refuse_file(path.string(),
                      fmt::format("wasn't written by a {}, which would replace it", author.noun),
                      "move it away, or choose another folder");
  if (std::error_code absent; fs::equivalent(path, scenario, absent))
    base::refuse_file(scenario, fmt::format("would be replaced by this {}", author.noun),
                      "choose another folder");
}

void write_own(const fs::path& path, Author author, const std::string& text) {
  replace_file(path, path.extension() == ".json" ? text : mark_of(path, author) + text);
}

void remove_file(const fs::path& path) {
  std::error_code error;
  fs::remove(path, error);
  if (error)
    base::refuse_file(path.string(), "can't be removed: " + error.message(),
                      "remove it yourself, or choose another folder");
}

std::string answer_text(const Lines& summary, std::vector<Lines> table, const Lines& caveats) {
  for (std::string& heading : table.front()) heading = base::printable(heading);
  return fmt::format("{}\n{}\n{}", as_lines(summary), analysis::aligned(table), as_lines(caveats));
}

std::string recommendation(const Lines& summary, const scenarios::Scenario& scenario) {
  return as_lines(summary, "# ") + to_toml(without_secrets(as_single_run(scenario)));
}

Value as_given(Value written) {
  if (Table* table = written.get<Table>())
    for (description::Entry& entry : std::exchange(table->entries, {}))
      if (entry.value.get<description::Remark>() == nullptr)
        table->set(entry.key, as_given(std::move(entry.value)));
  if (auto* list = written.get<description::Array>())
    for (Value& element : *list) element = as_given(std::move(element));
  return written;
}

Table all_keys(const scenarios::Scenario& scenario) {
  return std::get<Table>(as_given(scenarios::scenario_format().write(scenario)).data);
}

scenarios::Scenario read_keys(Table keys) {
  description::Report report({""});
  return scenarios::read_scenario(derived_document(std::move(keys), "").root, {}, report);
}

std::vector<std::uint64_t> seeds_from(std::uint64_t first, std::int64_t count) {
  std::vector<std::uint64_t> seeds(static_cast<std::size_t>(count));
  std::iota(seeds.begin(), seeds.end(), first);
  return seeds;
}

// Defaults can depend on other keys, so a table is shortened only if it still reads back the same.
Table few_keys(const scenarios::Scenario& scenario) {
  const std::string whole = to_toml(scenario);
  Table kept = all_keys(scenario);
  for (const description::Entry& usual : all_keys({}).entries) {
    if (usual.value.get<Table>() == nullptr) continue;
    Table shorter = kept;
    drop_defaults(shorter, {.entries = {usual}});
    base::AllProblems ignored;  // such as a required key
    ignored.of([&] {
      if (to_toml(read_keys(shorter)) == whole) kept = shorter;
    });
  }
  return kept;
}

description::Document derived_document(Table root, const std::string& source) {
  description::Document document{{std::move(root), {}}, {source}};
  set_places(document.root, description::kNoText);
  return document;
}

Value arm_table(const std::string& name, Table set, Table axes) {
  for (description::Entry& entry : set.entries)
    if (Table* inner = entry.value.get<Table>()) inner->section = false;
  Table arm{.entries = {}, .section = true};
  arm.set("name", {name, {}});
  if (!axes.entries.empty()) arm.set("axes", {std::move(axes), {}});
  if (!set.entries.empty()) arm.set("set", {Table{std::move(set.entries), true}, {}});
  return {std::move(arm), {}};
}

Table seed_axis(const std::vector<std::uint64_t>& seeds) {
  description::Array values;
  for (const std::uint64_t seed : seeds) values.push_back({static_cast<std::int64_t>(seed), {}});
  Table axes;
  axes.set("seed", {std::move(values), {}});
  return axes;
}

Table sweep_table(const std::string& base, const std::vector<std::uint64_t>& seeds,
                  description::Array arms) {
  Table sweep;
  sweep.set("base", {base, {}});
  if (!seeds.empty()) sweep.set("axes", {seed_axis(seeds), {}});
  sweep.set("arms", {std::move(arms), {}});
  return sweep;
}

std::string listed(std::vector<std::string> parts) {
  if (parts.size() < 2) return base::joined(parts, "");
  const std::string last = parts.back();
  parts.pop_back();
  return fmt::format("{}{} and {}", base::joined(parts, ", "), parts.size() > 1 ? "," : "", last);
}

std::string collective_of(const scenarios::Scenario& scenario, const results::ResultFile& file,
                          std::optional<sim::AllReduce> collective) {
  const scenarios::NetworkConfig& network = scenario.cluster.network;
  if (network.server_bandwidth) return "server";
  if (std::holds_alternative<sim::StoreFabric>(network.fabric)) return "store";
  // With client sampling, the first round's clients stand for all.
  const sim::Cluster cluster = in_step(recorded_cluster(scenario, file), 0);
  const sim::AllReduce kind = collective.value_or(network.collective);
  return std::string(name_of(gradient_cost(cluster, kind, cluster.message_size).kind));
}

std::string collective_text(sim::AllReduce kind, const std::string& algorithm) {
  if (algorithm == "server" || algorithm == "store") return "averages through the " + algorithm;
  const std::string name = algorithm == "nccl"   ? "NCCL's all-reduce"
                           : algorithm == "gloo" ? "gloo's all-reduce"
                           : kind == sim::AllReduce::kFastest
                               ? fmt::format("an ideal {} all-reduce", algorithm)
                               : fmt::format("the {} all-reduce", algorithm);
  return kind == sim::AllReduce::kFastest ? name + ", the fastest possible here" : name;
}

}  // namespace consim::run
