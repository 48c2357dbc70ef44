#include "topologies/spec.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/c_locale.h"
#include "base/check.h"
#include "base/description/tagged.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/large_variant_members.h"
#include "base/text_table.h"
#include "topologies/files/mixing_file.h"

namespace consim::topologies {

using namespace description;

namespace {

constexpr const char* kMixingDoc =
    "the mixing rule, which sets the gossip weights that a node gives to its neighbors (see "
    "`consim list mixing`); the prefix `lazy_` averages W with the identity; a path or "
    "`{ file = \"w.csv\" }` loads a custom mixing matrix";
constexpr const char* kDefaultMixing =
    "`\"native\"` if the family has its own weights; otherwise `\"metropolis\"`, or `\"uniform\"` "
    "for a directed graph";

std::string allowed_rules(const std::vector<std::string>& names, bool files) {
  return fmt::format("expected {}, with or without the prefix lazy_{}", base::joined(names, ", "),
                     files ? ", or a CSV or .npy file" : "");
}

// Returns the names of the mixing rules that apply to a family.
std::vector<std::string> fitting_rules(const FamilyFacts& facts) {
  std::vector<std::string> names;
  for (const MixingRuleInfo& rule : mixing_rules()) {
    if (facts.directed && rule.needs_undirected) continue;
    if (facts.native == Native::kNone && rule.rule == MixingRule::kNative) continue;
    names.emplace_back(rule.name);
  }
  return names;
}

bool read_mixing(const Value& value, const At& at, Mixing& out) {
  const Table* table = value.get<Table>();
  const Entry* file = table && table->entries.size() == 1 ? table->find("file") : nullptr;
  const auto* text = (file ? file->value : value).get<std::string>();
  if (text == nullptr) return at.unexpected(value, "a rule name or { file = \"w.csv\" }");
  const std::optional<Mixing> mixing = parse_mixing(*text);
  if (!mixing) {
    const std::vector<std::string> names = fitting_rules({.native = Native::kAllowed});
    at.problem(value.place, {.what = "unknown mixing rule " + found_text(value),
                             .allowed = allowed_rules(names, true),
                             .suggestion = base::nearest(*text, names)});
    return false;
  }
  out = *mixing;
  return out.rule != MixingRule::kFile ||
         path("a CSV or .npy file").read({*text, value.place}, at, out.file);
}

Format<Mixing> mixing_format() {
  const auto write = [](const Mixing& mixing) { return Value{to_string(mixing), {}}; };
  const auto schema = [] {
    const Table text = keywords({{"type", "string"}});
    return either_schema(text, table_schema({{.name = "file", .required = true, .values = text}}));
  };
  return {"a rule name, or { file = \"w.csv\" }", schema, read_mixing, write};
}

bool fit_mixing(TopologySpec& spec, const Given& given) {
  const FamilyFacts known = facts(spec);
  if (!given.has("mixing")) {
    spec.mixing = default_mixing(known);
    return true;
  }
  if (!given.opens_files() && !files_of(spec).empty()) return true;  // the graph is unknown
  const auto refuse = [&](const std::string& what) {
    return given.refuse("mixing", what, allowed_rules(fitting_rules(known), known.period == 1));
  };
  if (spec.mixing.rule == MixingRule::kFile)
    return known.period == 1 || refuse("a time-varying topology can't use a single matrix");
  if (known.directed && info(spec.mixing.rule).needs_undirected)
    return refuse(to_string(spec.mixing) + " weights need an undirected graph");
  if (known.native == Native::kNone && spec.mixing.rule == MixingRule::kNative)
    return refuse("the graph has no native weights" +
                  (known.note.empty() ? "" : " (" + known.note + ")"));
  return true;
}

// Kept out of the template below, so that it isn't instantiated for each family.
Option<TopologySpec> option_with_mixing(const std::string& name, const std::string& doc,
                                        const TopologySpec& prototype,
                                        Fields<TopologySpec> fields) {
  fields
      .add(&TopologySpec::mixing, mixing_format(),
           {.name = "mixing", .doc = kMixingDoc, .default_text = kDefaultMixing})
      .check(fit_mixing);
  return alternative_option<TopologySpec>({name, doc, fields}, prototype, &TopologySpec::family);
}

template <class F>
Option<TopologySpec> family_option(const Part<F>& part) {
  const auto family = [](TopologySpec& spec) -> auto& { return std::get<F>(spec.family); };
  return option_with_mixing(part.name, part.doc, {F{}, {}},
                            part.keys.template inside<TopologySpec>(family));
}

// The options are in the order of Family's alternatives.
const Tagged<TopologySpec>& families() {
  static const Tagged<TopologySpec> kFamilies = [] {
    Tagged<TopologySpec> tagged("family", "the graph family");
    for_each_part<Family>([&](const auto& part) { tagged.option(family_option(part)); });
    return tagged;
  }();
  return kFamilies;
}

const std::string& file_family() {
  static const std::string kName = GraphFile::part().name;
  return kName;
}

const Entry* find_path(const Table& table) {
  const Entry* path = table.find("path");
  const Entry* file = table.find("file");
  const Entry* last =
      path && file ? (path->place < file->place ? file : path) : (path ? path : file);
  return last && last->value.get<std::string>() ? last : nullptr;
}

bool has_key(const std::string& family, const std::string& name) {
  for (const Option<TopologySpec>& option : families().options())
    if (option.names.front() == family)
      return std::ranges::any_of(option.fields.keys(),
                                 [&](const Key& key) { return is_called(key, name); });
  return false;
}

// If an override selects another family or a graph file, drops the earlier keys that don't apply to
// the new family. A path implies the family `file`.
Table settled(Table table) {
  const Entry* family = table.find("family");
  const Entry* file = find_path(table);
  const bool by_file = file && (!family || family->place.source < file->place.source);
  if (!by_file && (!family || !family->value.get<std::string>())) return table;
  const Entry chosen =
      by_file ? Entry{"family", {file_family(), file->place}, file->place, false} : *family;
  const std::string name = *chosen.value.get<std::string>();
  std::erase_if(table.entries, [&](const Entry& entry) {
    const bool count =
        entry.key == "nodes" || entry.key == "n";  // a graph file determines the node count
    return entry.place.source < chosen.place.source && entry.key != "mixing" &&
           (!has_key(name, entry.key) || (count && name == file_family()));
  });
  table.set("family", chosen.value);
  return table;
}

Format<TopologySpec> describe() {
  Format<TopologySpec> format = families().format({.section = true});
  format.read = [read = format.read](const Value& value, const At& at, TopologySpec& out) {
    const Table* table = value.get<Table>();
    TopologySpec spec;
    if (!read(table ? Value{settled(*table), value.place} : value, at, spec)) return false;
    out = std::move(spec);
    return true;
  };
  format.write = [write = format.write](const TopologySpec& spec) {
    Value value = write(spec);
    std::erase_if(value.get<Table>()->entries,
                  [](const Entry& entry) { return entry.value.get<Remark>() != nullptr; });
    return value;
  };
  format.schema = [schema = format.schema] {
    Table table = schema();
    std::erase_if(table.entries, [](const Entry& entry) { return entry.key == "required"; });
    Array one_of;
    for (const char* key : {"family", "path", "file"})
      one_of.push_back({keywords({{"required", Array{{key, {}}}}}), {}});
    table.set("anyOf", {std::move(one_of), {}});
    return table;
  };
  // List `mixing`, which all families share, last.
  const auto mixing = std::ranges::find(format.inner, "mixing", &KeyDoc::name);
  std::rotate(mixing, mixing + 1, format.inner.end());
  return format;
}

std::string plain_text(const Value& value) {
  const auto* text = value.get<std::string>();
  return text != nullptr ? *text : found_text(value);
}

}  // namespace

Format<TopologySpec> topology_format() {
  static const Format<TopologySpec> kFormat = describe();
  return kFormat;
}

std::string to_string(const TopologySpec& spec) {
  std::vector<std::string> options;
  std::string last;  // an option that must come last, because it consumes the rest of the text
  const Option<TopologySpec>& family = families().options()[spec.family.index()];
  const std::vector<Key> keys = family.fields.keys();
  Table own, defaults;
  family.fields.write(spec, own);
  family.fields.write(family.prototype, defaults);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (keys[i].name == "mixing") continue;
    const Value& value = own.entries[i].value;
    const std::string text = plain_text(value);
    const bool open = !keys[i].required && keys[i].default_text.empty();
    if (value.get<Remark>() || (open && text == plain_text(defaults.entries[i].value))) continue;
    (keys[i].name == "graphs" ? last : options.emplace_back()) = keys[i].name + '=' + text;
  }
  if (spec.mixing != default_mixing(facts(spec)))
    options.push_back("mixing=" + to_string(spec.mixing));
  if (!last.empty()) options.push_back(last);
  return family.names.front() + (options.empty() ? "" : ":") + base::joined(options, ",");
}

FamilyFacts facts(const TopologySpec& spec) {
  return std::visit([](const auto& family) { return family.facts(); }, spec.family);
}

Mixing default_mixing(const FamilyFacts& facts) {
  if (facts.native == Native::kDefault) return {MixingRule::kNative};
  return {facts.directed ? MixingRule::kUniform : MixingRule::kMetropolis};
}

bool has_comma_in_path(const TopologySpec& spec) {
  const auto* file = std::get_if<GraphFile>(&spec.family);
  return spec.mixing.file.contains(',') ||
         (file != nullptr && file->path.find(',') != std::string::npos);
}

std::string family_name(const TopologySpec& spec) {
  return families().options()[spec.family.index()].names.front();
}

int nodes(const TopologySpec& spec) { return facts(spec).nodes; }

bool is_directed(const TopologySpec& spec) { return facts(spec).directed; }

// Parsing the command-line form of a topology: `family:key=value,…`.

namespace {

constexpr std::size_t kMaxText = 1000;
constexpr std::string_view kSyntax = "expected family:key=value,…, such as torus:rows=4,cols=8";

[[noreturn]] void refuse(std::string_view text, std::string what) {
  base::refuse_file(std::string(text.substr(0, 60)), std::move(what), std::string(kSyntax));
}

// Parses numbers and booleans. Anything else is a string.
Value value_of(const std::string& text) {
  if (const auto whole = base::parse_number<std::int64_t>(text)) return {*whole, {}};
  if (const auto real = base::parse_number<double>(text)) return {*real, {}};
  if (text == "true" || text == "false") return {text == "true", {}};
  return {text, {}};
}

void add_option(std::string_view text, std::string_view part, Table& table) {
  const std::size_t equals = part.find('=');
  if (equals == std::string_view::npos) refuse(text, fmt::format("\"{}\" has no value", part));
  const std::string key(base::trimmed(part.substr(0, equals)));
  const std::string value(base::trimmed(part.substr(equals + 1)));
  if (key.empty()) refuse(text, fmt::format("\"{}\" has no key", part));
  if (value.empty()) refuse(text, fmt::format("\"{}\" has no value", part));
  if (table.find(key) != nullptr)
    throw base::InputError({.file = std::string(text), .key = key, .what = "given twice"});
  const int column = static_cast<int>(part.data() - text.data()) + 1;
  const Place place{0, 1, column};
  table.entries.push_back({key, {value_of(value).data, place}, place, false});
}

// Returns where the first option in `rest` ends. Nested specs contain commas, so `graphs` extends
// to the end of the text, and `graph` extends to `budget`, a key that only MATCHA has.
std::size_t end_of_option(std::string_view rest) {
  const std::string option(base::trimmed(rest));
  if (option.starts_with("graphs=")) return std::string_view::npos;
  return rest.find(option.starts_with("graph=") ? ",budget=" : ",");
}

Table split_spec(std::string_view text) {
  if (text.size() > kMaxText)
    refuse(text, fmt::format("the spec is longer than {} characters", kMaxText));
  const std::size_t colon = text.find(':');
  if (colon == 0 || text.empty()) refuse(text, "the spec names no family");
  Table table;
  table.set("family", {std::string(base::trimmed(text.substr(0, colon))), {}});
  if (colon == std::string_view::npos) return table;
  std::string_view rest = text.substr(colon + 1);
  for (bool more = true; more;) {
    const std::size_t comma = end_of_option(rest);
    add_option(text, rest.substr(0, comma), table);
    more = comma != std::string_view::npos;
    if (more) rest.remove_prefix(comma + 1);
  }
  return table;
}

// Improves the suggestion for an unknown family, which may be a file name or contain capitals.
void improve(base::Problem& problem, const std::string& family) {
  if (problem.key != "family") return;
  const std::string small = base::lowercase(family);
  std::vector<std::string> names;
  for (const Option<TopologySpec>& option : families().options())
    names.push_back(option.names.front());
  problem.suggestion = graph_format(family) ? "file:path=" + family : base::nearest(small, names);
}

TopologySpec read_spec(std::string_view text, std::span<const TopologyOption> overrides,
                       const std::filesystem::path& directory, const StoredPaths* stored) {
  Table table = split_spec(text);
  for (const auto& [key, value] : overrides) table.set(key, value_of(value));
  const std::string family = *table.find("family")->value.get<std::string>();
  Report report({std::string(text)});
  Reading reading{report, directory, stored};
  TopologySpec spec;
  topology_format().read({std::move(table), {}}, {reading, ""}, spec);
  std::vector<base::Problem> problems = report.sorted();
  if (problems.empty()) return spec;
  for (base::Problem& problem : problems) {
    problem.line = problem.column = 0;
    improve(problem, family);
  }
  throw base::InputError(std::move(problems));
}

}  // namespace

TopologySpec parse_topology_spec(std::string_view text, std::span<const TopologyOption> overrides,
                                 const std::string& directory) {
  return read_spec(text, overrides, directory, nullptr);
}

TopologySpec parse_nested_spec(std::string_view text, const At& at) {
  return read_spec(text, {}, at.reading.directory, at.reading.stored);
}

std::vector<std::string> files_of(const TopologySpec& spec) {
  std::vector<std::string> files;
  const StoredPaths unopened;
  if (const auto* graph = std::get_if<GraphFile>(&spec.family)) files = {graph->path};
  if (const auto* matcha = std::get_if<Matcha>(&spec.family))
    files = files_of(read_spec(matcha->graph, {}, {}, &unopened));
  if (const auto* alternating = std::get_if<Alternating>(&spec.family))
    for (const TopologySpec& graph : alternating->graphs)
      std::ranges::copy(files_of(graph), std::back_inserter(files));
  if (spec.mixing.rule == MixingRule::kFile) files.push_back(spec.mixing.file);
  return files;
}

bool uses_run_seed(const TopologySpec& spec) {
  const auto lacks_seed = [](const auto& family) {
    if constexpr (requires { family.seed; }) return !family.seed;
    return false;
  };
  return std::visit(lacks_seed, spec.family);
}

TopologySpec with_seed(TopologySpec spec, std::uint64_t seed) {
  if (auto* matcha = std::get_if<Matcha>(&spec.family); matcha != nullptr && !matcha->seed) {
    const StoredPaths unopened;
    const std::string graph =
        to_string(with_seed(read_spec(matcha->graph, {}, {}, &unopened), seed));
    if (std::exchange(matcha->graph, graph) != graph)
      spec = parse_topology_spec(to_string(spec));  // plans the matchings of the new graph
  }
  std::visit(
      [&]<class F>(F& family) {
        if constexpr (requires { family.seed; }) family.seed = family.seed.value_or(seed);
        if constexpr (std::is_same_v<F, Alternating>)
          for (TopologySpec& graph : family.graphs) graph = with_seed(graph, *family.seed);
      },
      spec.family);
  return spec;
}

// Building the graph and the mixing matrix of each round from a spec.

namespace {

// A family can define a static graph, a graph per round, or a mixing matrix per round.
template <class F>
concept HasGraph = requires(const F& family) { make_graph(family); };
template <class F>
concept HasRounds = requires(const F& family) { round_graph(family, std::int64_t{}); };
template <class F>
concept HasNativeWeights = requires(const F& family) { native_weights(family, std::int64_t{}); };
template <class F>
concept HasNativeRounds = requires(const F& family) { native_rounds(family); };

// Returns the graph of the nonzero off-diagonal weights.
Graph pattern(const MixingMatrix& w, bool directed) {
  Graph arrows = graph_of(w);
  return directed ? std::move(arrows) : Graph::undirected(w.nodes(), arrows.edge_list());
}

template <class F>
MixingMatrix weights_in_round(const F& family, MixingRule rule, std::int64_t round);

template <class F>
Graph graph_in_round(const F& family, std::int64_t round) {
  if constexpr (HasRounds<F>)
    return round_graph(family, round);
  else if constexpr (HasGraph<F>)
    return make_graph(family);
  else
    return pattern(weights_in_round(family, MixingRule::kNative, round), family.facts().directed);
}

template <class F>
MixingMatrix weights_in_round(const F& family, MixingRule rule, std::int64_t round) {
  if constexpr (HasNativeWeights<F>)
    if (rule == MixingRule::kNative) return native_weights(family, round);
  if constexpr (HasNativeRounds<F>)
    if (rule == MixingRule::kNative)
      return native_rounds(family)[static_cast<std::size_t>(round % family.facts().period)];
  return mix(graph_in_round(family, round), rule);
}

MixingMatrix weights_of_file(const std::string& path, const Graph& graph, std::string* note = {}) {
  MixingMatrix w = read_mixing_matrix(path, graph.nodes());
  if (std::optional<MixingMatrix> exact = with_exact_sums(w)) {
    w = std::move(*exact);
    if (note != nullptr) *note = path + ": the weights look rounded and were adjusted to sum to 1";
  }
  for (NodeId i = 0; i < graph.nodes(); ++i)
    for (const MixingWeight& entry : w.row(i)) {
      if (entry.column == i || entry.weight == 0 || graph.has_edge(entry.column, i)) continue;
      base::refuse_file(
          path,
          fmt::format("row {}, column {}: found the weight {} between nodes that aren't neighbors",
                      i, entry.column, entry.weight),
          "expected nonzero weights only on the diagonal and on edges");
    }
  return w;
}

// Returns the matrices of one period, in a single call if the family generates them together.
std::vector<MixingMatrix> rounds(const TopologySpec& spec, std::int64_t period) {
  std::vector<MixingMatrix> result;
  std::visit(
      [&]<class F>(const F& family) {
        if constexpr (HasNativeRounds<F>)
          if (spec.mixing == Mixing{MixingRule::kNative}) result = native_rounds(family);
      },
      spec.family);
  if (result.empty())
    for (std::int64_t round = 0; round < period; ++round)
      result.push_back(mixing_matrix(spec, round));
  return result;
}

Graph all_edges(std::span<const MixingMatrix> rounds, bool directed) {
  std::vector<Edge> edges;
  for (const MixingMatrix& w : rounds) {
    const std::vector<Edge> more = pattern(w, directed).edge_list();
    edges.insert(edges.end(), more.begin(), more.end());
  }
  const int nodes = rounds.front().nodes();
  return directed ? Graph::directed(nodes, edges) : Graph::undirected(nodes, edges);
}

void take_worse(MixingCheck& worst, const MixingCheck& check) {
  if (!(check.max_row_sum_error <= worst.max_row_sum_error)) {
    worst.max_row_sum_error = check.max_row_sum_error;
    worst.worst_row = check.worst_row;
  }
  if (!(check.max_column_sum_error <= worst.max_column_sum_error)) {
    worst.max_column_sum_error = check.max_column_sum_error;
    worst.worst_column = check.worst_column;
  }
  worst.max_asymmetry = std::max(worst.max_asymmetry, check.max_asymmetry);
  if (check.min_weight < worst.min_weight) {
    worst.min_weight = check.min_weight;
    worst.smallest = check.smallest;
  }
}

}  // namespace

Graph make_graph(const TopologySpec& spec, std::int64_t round) {
  CONSIM_ASSERT(round >= 0, round);
  return std::visit([&](const auto& family) { return graph_in_round(family, round); }, spec.family);
}

MixingMatrix mixing_matrix(const TopologySpec& spec, std::int64_t round) {
  CONSIM_ASSERT(round >= 0, round);
  if (spec.mixing.rule == MixingRule::kFile)
    return weights_of_file(spec.mixing.file, make_graph(spec));
  MixingMatrix w = std::visit(
      [&](const auto& family) { return weights_in_round(family, spec.mixing.rule, round); },
      spec.family);
  return spec.mixing.lazy ? lazy(w) : w;
}

Topology make_topology(const TopologySpec& spec) {
  const std::int64_t period = facts(spec).period;
  if (period == 0) {
    MixingSequence drawn(nodes(spec),
                         [spec](std::int64_t round) { return mixing_matrix(spec, round); });
    return {spec, make_graph(spec), std::move(drawn)};
  }
  if (period == 1 && spec.mixing.rule != MixingRule::kNative) {  // the graph is generated once
    Graph graph = make_graph(spec);
    std::string note;
    MixingMatrix w = spec.mixing.rule == MixingRule::kFile
                         ? weights_of_file(spec.mixing.file, graph, &note)
                         : mix(graph, spec.mixing.rule);
    return {spec, std::move(graph), MixingSequence(spec.mixing.lazy ? lazy(w) : std::move(w)),
            std::move(note)};
  }
  MixingSequence repeated(rounds(spec, period));
  Graph graph = period == 1 ? make_graph(spec) : all_edges(repeated.rounds(), is_directed(spec));
  return {spec, std::move(graph), std::move(repeated)};
}

MixingCheck check_mixing(const Topology& topology) {
  const MixingSequence& mixing = topology.mixing;
  if (mixing.period() == 0) {
    MixingCheck first = check_mixing(mixing.draw(0));
    first.connected = first.rooted = true;
    return first;
  }
  MixingCheck worst = check_mixing(mixing.at(0));
  for (std::int64_t round = 1; round < mixing.period(); ++round)
    take_worse(worst, check_mixing(mixing.at(round)));
  if (!mixing.fixed()) {
    worst.connected = component_count(topology.graph) == 1;
    worst.rooted = worst.connected || is_rooted(topology.graph);
  }
  return worst;
}

}  // namespace consim::topologies

template class consim::base::LargeVariant<consim::topologies::Family::Variant>;
