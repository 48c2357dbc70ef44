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
#include <type_traits>
#include <utility>
#include <variant>

namespace consim::base {

template <class A, class V>
inline constexpr bool kIsAlternative = false;
template <class A, class... All>
inline constexpr bool kIsAlternative<A, std::variant<All...>> = (std::is_same_v<A, All> || ...);

template <class V>
class LargeVariant : public V {
 public:
  using Variant = V;

  /// Takes one of the alternatives. Unlike std::variant, it doesn't try conversions to all of them.
  template <class A>
    requires kIsAlternative<A, V>
  LargeVariant(A value) : V(std::in_place_type<A>, std::move(value)) {}
  template <class A, class... Arguments>
  explicit LargeVariant(std::in_place_type_t<A> type, Arguments&&... arguments)
      : V(type, std::forward<Arguments>(arguments)...) {}
  template <std::size_t I, class... Arguments>
  explicit LargeVariant(std::in_place_index_t<I> index, Arguments&&... arguments)
      : V(index, std::forward<Arguments>(arguments)...) {}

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
