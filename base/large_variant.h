// A std::variant whose copies, moves and comparisons are compiled only once.
//
// For a variant of 35 structs, these operations take the compiler several seconds in every source
// file that copies a scenario. Here they are only declared. Everything else, such as std::visit and
// std::get_if, works as for the variant itself.
//
//   using Family = base::LargeVariant<std::variant<Ring, Torus>>;            // in the header
//
//   #include "base/large_variant_members.h"                                  // in one source file
//   template class consim::base::LargeVariant<consim::topologies::Family::Variant>;
#pragma once

#include <cstddef>
#include <variant>

namespace consim::base {

template <class V>
class LargeVariant : public V {
 public:
  using Variant = V;

  using V::V;
  LargeVariant();
  LargeVariant(const LargeVariant& other);
  LargeVariant(LargeVariant&& other) noexcept;
  LargeVariant& operator=(const LargeVariant& other);
  LargeVariant& operator=(LargeVariant&& other) noexcept;
  ~LargeVariant();

  bool operator==(const LargeVariant& other) const;
};

}  // namespace consim::base

template <class V>
struct std::variant_size<consim::base::LargeVariant<V>> : std::variant_size<V> {};
template <std::size_t I, class V>
struct std::variant_alternative<I, consim::base::LargeVariant<V>> : std::variant_alternative<I, V> {
};
