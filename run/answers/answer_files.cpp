#include "run/answers/answer_files.h"

#include <fmt/format.h>

#include <fstream>
#include <variant>

#include "base/description/document.h"
#include "base/errors.h"
#include "base/joined.h"
#include "run/timing/retiming.h"
#include "scenarios/loading/load.h"
#include "sim/cluster/client_speeds.h"
#include "sim/cluster/network_cost.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

void drop_defaults(description::Table& table, const description::Table& usual) {
  std::erase_if(table.entries, [&](description::Entry& entry) {
    const description::Entry* other = usual.find(entry.key);
    if (other == nullptr) return false;
    if (print_value(other->value) == print_value(entry.value)) return true;
    auto* inner = entry.value.get<description::Table>();
    const auto* usual_inner = other->value.get<description::Table>();
    if (inner != nullptr && usual_inner != nullptr && inner->section)
      drop_defaults(*inner, *usual_inner);
    return false;
  });
}

}  // namespace

// Another process of the same call may remove the file at any time.
void require_own(const fs::path& path, std::string_view mark, const char* writer) {
  std::ifstream file(path);
  std::string start(mark.size(), '\0');
  if (!file || (file.read(start.data(), std::ssize(start)) && start == mark)) return;
  base::refuse_file(path.string(),
                    fmt::format("wasn't written by {}, which would replace it", writer),
                    "move it away, or choose another folder");
}

void remove_file(const fs::path& path) {
  std::error_code error;
  fs::remove(path, error);
  if (error)
    base::refuse_file(path.string(), "can't be removed: " + error.message(),
                      "remove it yourself, or choose another folder");
}

// Defaults can depend on other keys, so a table is
// shortened only if it still reads back the same.
std::string short_toml(const scenarios::Scenario& scenario) {
  const auto table_of = [](const std::string& text) {
    return *description::parse_document(text, "").get<description::Table>();
  };
  const std::string whole = to_toml(scenario);
  description::Table kept = table_of(whole);
  for (const description::Entry& usual : table_of(to_toml(scenarios::Scenario{})).entries) {
    if (usual.value.get<description::Table>() == nullptr) continue;
    description::Table shorter = kept;
    drop_defaults(shorter, {.entries = {usual}});
    base::AllProblems ignored;  // such as a required key
    ignored.of([&] {
      if (to_toml(scenarios::parse_scenario(print_document(shorter), {})) == whole) kept = shorter;
    });
  }
  return print_document(kept);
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
