// Keys and validation shared by several graph families. Only for the families' source files.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/description/tagged.h"
#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

/// Format of a node count, from 1 to kMaxNodes.
description::Format<int> node_count();
/// Format of a dimension d that is written as the node count 2^d.
description::Format<int> power_of_two();
/// Returns the key `nodes`, with the alias `n`. It is required if `default_text` is empty.
description::Key nodes_key(const std::string& default_text = {});

/// Format of the seed of a random graph.
description::Format<GraphSeed> seed();
description::Key seed_key();

template <class F>
description::Fields<F> with_nodes() {
  return description::Fields<F>().add(&F::nodes, node_count(), nodes_key());
}

/// Format of a key that isn't stored in a member of F. When F is written, `value` computes it. When
/// F is read, it is only validated, and a check of the whole table uses it.
template <class F, class V>
description::Format<F> derived(const description::Format<V>& format,
                               const std::function<std::optional<V>(const F&)>& value) {
  const auto read = [format](const description::Value& found, const description::At& at, F&) {
    V ignored{};
    return format.read(found, at, ignored);
  };
  const auto write = [format, value](const F& whole) {
    const std::optional<V> own = value(whole);
    return own ? format.write(*own) : description::Value{description::Remark{}, {}};
  };
  return {format.allowed, format.schema, read, write};
}

/// Returns the integer value of a key, or nullopt if the key is absent.
std::optional<std::int64_t> number_of(const description::Given& given, const std::string& key);

/// Rejects graphs with more than kMaxArcs arcs. Returns true if the graph is within the limit.
bool affordable(const description::Given& given, std::int64_t nodes, std::int64_t degree,
                const std::string& key = "nodes");

/// Rejects `groups` groups of `size` nodes if they exceed kMaxNodes. Returns true otherwise.
bool countable(const description::Given& given, const std::string& key, int groups, int size);

/// Checks that a regular graph with this number of nodes and this degree exists and fits in memory.
bool can_be_regular(const description::Given& given, int nodes, int degree);

/// Returns the keys of a random regular graph: `nodes`, `degree` and `seed`.
template <class F>
description::Fields<F> regular_keys() {
  using namespace description;
  return with_nodes<F>()
      .add(&F::degree, integer<int>(0, kMaxNodes),
           {.name = "degree",
            .doc = "number of neighbors of each node; nodes · degree must be even",
            .required = true})
      .add(&F::seed, topologies::seed(), seed_key())
      .check([](F& graph, const Given& given) {
        return can_be_regular(given, graph.nodes, graph.degree);
      });
}

}  // namespace consim::topologies
