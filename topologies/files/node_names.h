// Maps node names to indices, assigned in order of first occurrence.
//
//   NodeNames nodes;
//   nodes.add("b");  nodes.add("a");  nodes.add("b");   // 0, 1, 0
//   nodes.find("c");                                    // nullopt
//
// This is an open-addressing hash table that stores each hash next to its index and is at most half
// full. A lookup causes about one cache miss, so the total time grows almost linearly with the
// number of names. Internal: only .cpp files of this folder include it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "topologies/graph.h"

namespace consim::topologies {

class NodeNames {
 public:
  /// Returns the index of a name, adding it if it is new. The string must outlive this object.
  NodeId add(std::string_view name) {
    if (2 * names_.size() >= places_.size()) grow();
    const std::uint32_t hash = hash_of(name);
    Place& place = places_[find(name, hash)];
    if (place.node == kNone) {
      place = {hash, static_cast<NodeId>(names_.size())};
      names_.push_back(name);
    }
    return place.node;
  }

  std::optional<NodeId> find(std::string_view name) const {
    const NodeId node = places_[find(name, hash_of(name))].node;
    return node == kNone ? std::nullopt : std::optional(node);
  }
  bool contains(std::string_view name) const { return find(name).has_value(); }

  /// Returns the names in index order.
  std::span<const std::string_view> names() const { return names_; }

 private:
  static constexpr NodeId kNone = -1;
  struct Place {
    std::uint32_t hash = 0;
    NodeId node = kNone;
  };

  static std::uint32_t hash_of(std::string_view name) {
    return static_cast<std::uint32_t>(std::hash<std::string_view>()(name));
  }

  // Returns the slot that holds the name, or the free slot where it belongs.
  std::size_t find(std::string_view name, std::uint32_t hash) const {
    std::size_t at = hash % places_.size();
    while (places_[at].node != kNone &&
           (places_[at].hash != hash || names_[static_cast<std::size_t>(places_[at].node)] != name))
      at = (at + 1) % places_.size();
    return at;
  }

  void grow() {
    std::vector<Place> old(2 * places_.size());
    std::swap(old, places_);
    for (const Place& place : old) {
      if (place.node == kNone) continue;
      std::size_t at = place.hash % places_.size();
      while (places_[at].node != kNone) at = (at + 1) % places_.size();
      places_[at] = place;
    }
  }

  std::vector<Place> places_ = std::vector<Place>(64);  // the size is a power of two
  std::vector<std::string_view> names_;
};

}  // namespace consim::topologies
