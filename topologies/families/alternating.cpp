#include "topologies/families/alternating.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

#include "base/check.h"
#include "base/description/tagged.h"
#include "base/names.h"
#include "topologies/families/keys.h"
#include "topologies/spec.h"

namespace consim::topologies {
namespace {

constexpr const char* kKey = "graphs";
constexpr std::int64_t kMaxPeriod = 10'000;

std::vector<std::string> split(const std::string& text) {
  std::vector<std::string> specs;
  for (std::size_t first = 0; first <= text.size();) {
    const std::size_t plus = std::min(text.find('+', first), text.size());
    specs.push_back(text.substr(first, plus - first));
    first = plus + 1;
  }
  return specs;
}

std::int64_t period(const std::vector<TopologySpec>& graphs) {
  std::int64_t common = 1;
  for (const TopologySpec& graph : graphs) {
    const std::int64_t own = facts(graph).period;
    if (own == 0) return 0;
    common = std::lcm(common, own);
    if (common > kMaxPeriod) break;
  }
  return common * std::ssize(graphs);
}

using description::At;
using description::Value;

// Accepts a list of specs, or one string of specs separated by +.
std::optional<std::vector<std::string>> texts_of(const Value& value) {
  if (const auto* text = value.get<std::string>()) return split(*text);
  const description::Array* array = value.get<description::Array>();
  if (array == nullptr || array->empty()) return std::nullopt;
  std::vector<std::string> texts;
  for (const Value& one : *array) {
    const auto* text = one.get<std::string>();
    if (text == nullptr) return std::nullopt;
    texts.push_back(*text);
  }
  return texts;
}

description::Format<std::vector<TopologySpec>> specs() {
  const std::string allowed = "a list of strings such as \"ring:n=32\", or one string joined by +";
  const auto read = [allowed](const Value& value, const At& at, std::vector<TopologySpec>& out) {
    const std::optional<std::vector<std::string>> texts = texts_of(value);
    if (!texts) return at.unexpected(value, allowed);
    bool good = true;
    for (const std::string& text : *texts) {
      try {
        out.push_back(parse_nested_spec(text, at));
      } catch (const base::InputError& error) {
        for (const base::Problem& found : error.problems())
          at.problem(value.place, {.what = to_string(found)});
        good = false;
      }
    }
    return good;
  };
  const auto write = [](const std::vector<TopologySpec>& graphs) {
    std::string text;
    for (const TopologySpec& graph : graphs) {
      if (!text.empty()) text += '+';
      text += to_string(graph);
    }
    return Value{text, {}};
  };
  const auto schema = [] {
    const description::Table text = description::keywords({{"type", "string"}});
    return description::either_schema(text, description::list_schema(text, 1));
  };
  return {allowed, schema, read, write};
}

bool fit_together(Alternating& alternating, const description::Given& given) {
  const TopologySpec& first = alternating.graphs.front();
  for (const TopologySpec& graph : alternating.graphs) {
    if (std::holds_alternative<Alternating>(graph.family))
      return given.refuse(kKey, "found nested alternating graphs",
                          "expected a flat list of graphs");
    if (to_string(graph).find('+') != std::string::npos || has_comma_in_path(graph))
      return given.refuse(kKey, fmt::format("found \"{}\"", to_string(graph)),
                          "expected paths without + or commas, including in directory names");
    if (nodes(graph) != nodes(first))
      return given.refuse(
          kKey, fmt::format("found graphs of {} and {} nodes", nodes(first), nodes(graph)),
          "expected the same number of nodes in all graphs");
  }
  return period(alternating.graphs) <= kMaxPeriod ||
         given.refuse(
             kKey, fmt::format("the sequence repeats only after more than {} rounds", kMaxPeriod),
             "use fewer graphs, or graphs with shorter periods");
}

// Nodes are matched by index, so this warns if graph files differ in their node names or order.
std::string note_of_names(const std::vector<TopologySpec>& graphs) {
  const GraphFile* first = nullptr;
  for (const TopologySpec& graph : graphs) {
    const auto* file = std::get_if<GraphFile>(&graph.family);
    if (file == nullptr || !file->content || file->content->names.empty()) continue;
    if (first == nullptr) first = file;
    const std::vector<std::string>&names = file->content->names, &before = first->content->names;
    if (names == before) continue;
    std::vector<std::string> sorted;
    for (const std::string& name : before) sorted.push_back(base::loose_name(name));
    std::ranges::sort(sorted);
    if (std::ranges::any_of(names, [&](const auto& name) {
          return std::ranges::binary_search(sorted, base::loose_name(name));
        }))
      return fmt::format(
          "{} has different nodes than {}, or a different order; nodes are matched by position, "
          "not by name; in an edge list, a line with a single name adds an isolated node",
          file->path, first->path);
  }
  return {};
}

}  // namespace

bool Alternating::operator==(const Alternating& other) const {
  return graphs == other.graphs && seed == other.seed;
}

description::Part<Alternating> Alternating::part() {
  using namespace description;
  Fields<Alternating> keys;
  keys.add(&Alternating::graphs, specs(),
           {.name = kKey,
            .doc = "the topologies to cycle through, each as a spec such as \"ring:n=32\"",
            .required = true})
      .add(&Alternating::seed, topologies::seed(), seed_key())
      .check(fit_together);
  return {"alternating", "cycles through a list of graphs, one per round", keys,
          "alternating:graphs=ring:n=32+exponential:n=32"};
}

FamilyFacts Alternating::facts() const {
  std::string notes = note_of_names(graphs);
  bool directed = false;
  for (const TopologySpec& graph : graphs) {
    if (const std::string note = topologies::facts(graph).note; !note.empty())
      notes += (notes.empty() ? "" : "; ") + note;
    directed = directed || is_directed(graph);
  }
  return {.nodes = graphs.empty() ? 0 : nodes(graphs.front()),
          .directed = directed,
          .period = period(graphs),
          .native = Native::kDefault,
          .note = notes};
}

MixingMatrix native_weights(const Alternating& alternating, std::int64_t round) {
  CONSIM_ASSERT(!alternating.graphs.empty());
  const std::int64_t count = std::ssize(alternating.graphs);
  const TopologySpec& graph = alternating.graphs[static_cast<std::size_t>(round % count)];
  if (!alternating.seed || !uses_run_seed(graph)) return mixing_matrix(graph, round / count);
  return mixing_matrix(with_seed(graph, *alternating.seed), round / count);
}

}  // namespace consim::topologies
