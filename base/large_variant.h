// A std::variant whose constructors, assignments and comparisons are compiled only once.
//
// For a variant of 35 structs, these operations take the compiler several seconds in every source
// file that copies a scenario. Here they are only declared. Everything else, such as std::visit and
// std::get_if, works as for the variant itself.
//
//   using Family = base::LargeVariant<std::variant<Ring, Torus>>;            // in the header
//   extern template class consim::base::LargeVariant<consim::topologies::Family::Variant>;
//
//   #include "base/large_variant_members.h"                                  // in one source file
//   template class consim::base::LargeVariant<consim::topologies::Family::Variant>;
#pragma once

#include <cstddef>
#include <type_traits>
#include <utility>
#include <variant>

namespace consim::base {

/// Returns the position of A among the alternatives of a variant, or std::variant_npos.
template <class A, class... All>
constexpr std::size_t alternative_index(const std::variant<All...>*) {
  constexpr bool kMatches[] = {std::is_same_v<A, All>...};
  for (std::size_t i = 0; i < sizeof...(All); ++i)
    if (kMatches[i]) return i;
  return std::variant_npos;
}

template <class V>
class LargeVariant : public V {
  template <class A>
  static constexpr std::size_t kIndex = alternative_index<A>(static_cast<V*>(nullptr));

 public:
  using Variant = V;

  /// Takes one of the alternatives. Unlike std::variant, it doesn't try conversions to all of them.
  template <class A>
    requires(kIndex<A> != std::variant_npos)
  LargeVariant(A value) : LargeVariant(Moved{kIndex<A>, &value}) {}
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

 private:
  struct Moved {
    std::size_t index;
    void* alternative;
  };
  explicit LargeVariant(Moved moved);
};

}  // namespace consim::base

template <class V>
struct std::variant_size<consim::base::LargeVariant<V>> : std::variant_size<V> {};
template <std::size_t I, class V>
struct std::variant_alternative<I, consim::base::LargeVariant<V>> : std::variant_alternative<I, V> {
};
