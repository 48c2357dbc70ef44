#include "topologies/families/keys.h"

#include <fmt/format.h>

#include <bit>
#include <limits>

namespace consim::topologies {

using namespace description;

Format<int> node_count() { return integer<int>(1, kMaxNodes); }

Format<int> power_of_two() {
  Format<int> format = node_count();
  format.read = [nodes = format.read](const Value& value, const At& at, int& dimension) {
    int count = 0;
    if (!nodes(value, at, count)) return false;
    const auto n = static_cast<unsigned>(count);
    dimension = std::countr_zero(n);
    if (std::has_single_bit(n)) return true;
    at.problem(value.place, {.what = fmt::format("{} isn't a power of two", n),
                             .allowed = fmt::format("use a nearby one, {} or {}", std::bit_floor(n),
                                                    std::bit_ceil(n))});
    return false;
  };
  format.write = [](const int& dimension) { return Value{std::int64_t{1} << dimension, {}}; };
  return format;
}

Key nodes_key(const std::string& default_text) {
  return {.name = "nodes",
          .doc = "number of nodes n; alias `n`",
          .required = default_text.empty(),
          .alias = "n",
          .default_text = default_text};
}

Format<GraphSeed> seed() {
  constexpr const char* kOfRun = "run";
  const Allowed numbers = integer_range(0, std::numeric_limits<std::int64_t>::max());
  return plain_format<GraphSeed>(
      {numbers.text + ", or \"run\"", either_schema(numbers.schema, names_schema({kOfRun}))},
      [](const Value& value, const At&) -> std::optional<GraphSeed> {
        if (const auto* text = value.get<std::string>(); text && *text == kOfRun)
          return std::make_optional(GraphSeed());
        const auto* number = value.get<std::int64_t>();
        if (number == nullptr || *number < 0) return std::nullopt;
        return GraphSeed(static_cast<std::uint64_t>(*number));
      },
      [](const GraphSeed& own) {
        return own ? Value{static_cast<std::int64_t>(*own), {}} : Value{std::string(kOfRun), {}};
      });
}

Key seed_key() {
  return {.name = "seed",
          .doc =
              "seed of the random graph, below 2^63; `run`: the scenario's `seed`, or 1 without "
              "a scenario"};
}

std::optional<std::int64_t> number_of(const Given& given, const std::string& key) {
  const Value* value = given.find(key);
  const auto* number = value == nullptr ? nullptr : value->get<std::int64_t>();
  return number == nullptr ? std::nullopt : std::optional(*number);
}

bool affordable(const Given& given, std::int64_t nodes, std::int64_t degree,
                const std::string& key) {
  if (nodes * degree <= kMaxArcs) return true;
  return given.refuse(
      key, fmt::format("{} nodes with {} neighbors each are too many to store", nodes, degree),
      fmt::format("nodes × neighbors must be at most {}", kMaxArcs));
}

bool countable(const description::Given& given, const std::string& key, int groups, int size) {
  return std::int64_t{groups} * size <= kMaxNodes ||
         given.refuse(key, fmt::format("{} × {} nodes are too many", groups, size),
                      fmt::format("expected at most {}", kMaxNodes));
}

bool can_be_regular(const Given& given, int nodes, int degree) {
  if (degree >= nodes)
    return given.refuse("degree", fmt::format("found {} with nodes = {}", degree, nodes),
                        "expected a degree below the number of nodes");
  if (std::int64_t{nodes} * degree % 2 != 0)
    return given.refuse("degree", fmt::format("found {} nodes of degree {}", nodes, degree),
                        "nodes · degree must be even");
  return affordable(given, nodes, degree);
}

}  // namespace consim::topologies
