// Scenarios with [script]. They are read and written by the format of ordinary scenarios, without
// the keys that describe what a script does itself.
#include <algorithm>
#include <array>
#include <map>
#include <string_view>
#include <utility>

#include "base/description/fields.h"
#include "scenarios/schema/scenario_schema.h"

namespace consim::scenarios {

using namespace description;

namespace {

constexpr int kMaxRanks = 1024;
constexpr const char* kScriptDoc =
    "a `torch.distributed` program that runs on the cluster, as with [consim launch](launch.md); "
    "it replaces `workload`, `optimizer`, `algorithm` and `phase`";

// Returns why a key has no meaning for a script, or null if it has one.
const char* why_not_for_scripts(std::string_view key) {
  constexpr auto kReasons = std::to_array<std::pair<std::string_view, const char*>>(
      {{"workload", "has its own model and data"},
       {"optimizer", "has its own optimizer"},
       {"algorithm", "does its own communication"},
       {"phase", "has its own training loop"},
       {"params", "takes script.options"},
       {"cluster.members", "has a fixed set of ranks"},
       {"cluster.attackers", "decides what its ranks send"},
       {"cluster.clients", "samples its own clients"},
       {"cluster.client_speeds", "samples its own clients"},
       {"cluster.client_state", "keeps its own state"},
       {"cluster.network.bucket", "sets bucket_cap_mb of DistributedDataParallel"},
       {"cluster.network.server_bandwidth", "can make one of its ranks a server"},
       {"output.models", "saves its own models"},
       {"output.messages", "can save what it receives"},
       {"output.extendable", "saves its own checkpoints"}});
  for (const auto& [name, reason] : kReasons)
    if (key == name) return reason;
  const bool applies = key == "run.record_every_steps" || key == "run.timing_only";
  return key.starts_with("run.") && !applies ? "has its own training loop" : nullptr;
}

// Removes these keys, and reports them if `report` isn't null.
void remove_training_keys(Table& table, const std::string& prefix, Report* report) {
  std::erase_if(table.entries, [&](const Entry& entry) {
    const char* reason = why_not_for_scripts(prefix + entry.key);
    if (reason != nullptr && report != nullptr)
      report->add(entry.place, {.key = prefix + entry.key,
                                .what = std::string("has no meaning for a script, which ") + reason,
                                .allowed = "remove it"});
    return reason != nullptr;
  });
  for (Entry& entry : table.entries)
    if (auto* inner = entry.value.get<Table>())
      remove_training_keys(*inner, prefix + entry.key + ".", report);
}

Format<std::map<std::string, ScriptConfig::Option>> script_options() {
  using Options = std::map<std::string, ScriptConfig::Option>;
  const std::string allowed = "a table of strings, numbers and Booleans";
  const auto read = [=](const Value& value, const At& at, Options& out) {
    const auto* table = value.get<Table>();
    if (table == nullptr) return at.unexpected(value, allowed);
    for (const Entry& entry : table->entries) {
      const auto take = [&]<class T>(const T& one) {
        if constexpr (std::is_constructible_v<ScriptConfig::Option, T>)
          out[entry.key] = one;
        else
          at.child(entry.key).unexpected(entry.value, "a string, a number, true or false");
      };
      std::visit(take, entry.value.data);
    }
    return out.size() == table->entries.size();
  };
  const auto write = [](const Options& options) {
    Table table;
    for (const auto& [name, option] : options)
      table.set(name, std::visit([](const auto& one) { return Value{one, {}}; }, option));
    return Value{std::move(table), {}};
  };
  return {allowed, [] { return keywords({{"type", "object"}}); }, read, write};
}

Format<ScriptConfig> script_format() {
  Fields<ScriptConfig> fields;
  fields
      .add(&ScriptConfig::path, optional(path("the path of a file"), "none"),
           {.name = "path", .doc = "the Python script that each rank runs"})
      .add(&ScriptConfig::module, optional(any_text(), "none"),
           {.name = "module", .doc = "an importable module to run instead of a file"})
      .add(&ScriptConfig::function, optional(any_text(), "none"),
           {.name = "function", .doc = "the name of the function, which `consim.launch` sets"})
      .add(&ScriptConfig::arguments, list_of(any_text()),
           {.name = "arguments", .doc = "command-line arguments"})
      .add(&ScriptConfig::options, script_options(),
           {.name = "options",
            .doc = "further arguments, which a sweep can vary by name: `lr = 0.1` appends "
                   "`--lr=0.1`, `amp = true` appends `--amp`, and `false` appends nothing"})
      .add(
          &ScriptConfig::ranks_per_server,
          optional(integer<int>(1, kMaxRanks), "`cluster.network.servers.gpus`, or else all ranks"),
          {.name = "ranks_per_server",
           .doc = "the number of GPUs that the script finds in its server, like "
                  "`--nproc-per-node` of `torchrun`; it doesn't change the network"})
      .add(&ScriptConfig::identical_ranks, flag(),
           {.name = "identical_ranks",
            .doc = "with `run.timing_only`: declares that all ranks compute and communicate alike, "
                   "so that only rank 0 runs"})
      .check([](ScriptConfig& script, const Given& given) {
        const int count =
            script.path.has_value() + script.module.has_value() + script.function.has_value();
        return count == 1 ||
               given.refuse("path", count == 0 ? "is missing" : "the table names several programs",
                            "expected exactly one of path, module and function");
      });
  return table(fields, {.section = true});
}

// Returns an ordinary scenario with the same cluster and output.
Value with_placeholders(Value root, Report& report) {
  Table& keys = *root.get<Table>();
  std::erase_if(keys.entries, [](const Entry& entry) { return entry.key == "script"; });
  remove_training_keys(keys, "", &report);
  keys.set("workload", workload_format().write({}));
  Entry* topology = keys.find("topology");
  if (Table* graph = topology != nullptr ? topology->value.get<Table>() : nullptr;
      graph != nullptr && graph->find("family") == nullptr)
    graph->set("family", {std::string("complete"), topology->place});
  return root;
}

void check_script_cluster(const Scenario& scenario, const Value& root, Report& report) {
  const auto reject = [&](const char* key, const std::string& what, const std::string& allowed) {
    report.add(find_place(root, key), {.key = key, .what = what, .allowed = allowed});
  };
  if (topologies::nodes(scenario.topology) > kMaxRanks)
    reject("topology.nodes",
           "there are too many nodes for a script, which needs a process per rank",
           "expected at most " + std::to_string(kMaxRanks));
  if (const int ranks = topologies::nodes(scenario.topology);
      ranks % scenario.script.value().ranks_per_server.value_or(1) != 0)
    reject("script.ranks_per_server", "leaves the last server incomplete",
           "expected a divisor of topology.nodes, which is " + std::to_string(ranks));
  const bool are_identical = scenario.script.value().identical_ranks;
  if (are_identical && !scenario.run.timing_only)
    reject("script.identical_ranks", "only one rank runs, so the script can't train",
           "expected run.timing_only = true");
  if (are_identical && scenario.cluster.device.size() > 1)
    reject("script.identical_ranks", "the nodes have different devices",
           "expected one cluster.device for all");
  if (std::holds_alternative<sim::StoreFabric>(scenario.cluster.network.fabric))
    reject("cluster.network.fabric.kind", "torch.distributed sends no tensors through a store",
           "expected a fabric that connects the ranks, such as \"star\"");
  if (scenario.cluster.network.loss.is_final())
    reject("cluster.network.loss.kind", "torch.distributed never drops a message",
           "expected \"resent\", the default, which retransmits lost messages");
}

// Adds [script] to the schema. It makes [workload] and topology.family optional.
Table schema_with_script(Table schema, Table script) {
  Table& properties = *schema.find("properties")->value.get<Table>();
  script.set("description", {std::string(kScriptDoc), {}});
  properties.set("script", {std::move(script), {}});
  const auto names = [](const char* name) { return Array{Value{std::string(name), {}}}; };
  Table& topology = *properties.find("topology")->value.get<Table>();
  std::erase_if(topology.entries, [](const Entry& entry) { return entry.key == "required"; });
  const Table with_family = keywords({{"topology", keywords({{"required", names("family")}})}});
  schema.set("required", {names("topology"), {}});
  const Table otherwise = keywords({{"required", names("workload")}, {"properties", with_family}});
  const Table rule =
      keywords({{"if", keywords({{"required", names("script")}})}, {"else", otherwise}});
  schema.set("allOf", {Array{Value{rule, {}}}, {}});
  return schema;
}

}  // namespace

Format<Scenario> with_scripts(const Format<Scenario>& training) {
  const Format<ScriptConfig> script = script_format();
  Format<Scenario> format = training;
  format.read = [script, read = training.read](const Value& root, const At& at, Scenario& out) {
    const Value* given = find_value(root, "script");
    if (given == nullptr) return read(root, at, out);
    const bool is_valid = read(with_placeholders(root, at.reading.report), at, out);
    const bool has_script = script.read(*given, at.child("script"), out.script.emplace());
    if (find_value(root, "cluster.network.collective") == nullptr)
      out.cluster.network.collective = sim::AllReduce::kBackend;
    if (is_valid) check_script_cluster(out, root, at.reading.report);
    return has_script && is_valid;
  };
  format.write = [script, write = training.write](const Scenario& scenario) {
    Value root = write(scenario);
    if (!scenario.script) return root;
    remove_training_keys(*root.get<Table>(), "", nullptr);
    root.get<Table>()->set("script", script.write(*scenario.script));
    return root;
  };
  format.schema = [script, schema = training.schema] {
    return schema_with_script(schema(), script.schema());
  };
  format.inner.push_back({"script", script.allowed, "none", kScriptDoc, "", script.inner, true});
  return format;
}

}  // namespace consim::scenarios
