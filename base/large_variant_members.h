// The members of LargeVariant, for the one source file that instantiates it (base/large_variant.h).
#pragma once

#include "base/large_variant.h"

namespace consim::base {

template <class A, class V>
V variant_from(void* alternative) {
  return V(std::in_place_type<A>, std::move(*static_cast<A*>(alternative)));
}

template <class... All>
std::variant<All...> variant_from(std::size_t index, void* alternative, std::variant<All...>*) {
  using V = std::variant<All...>;
  constexpr V (*kMake[])(void*) = {variant_from<All, V>...};
  return kMake[index](alternative);
}

template <class V>
LargeVariant<V>::LargeVariant(Moved moved)
    : V(variant_from(moved.index, moved.alternative, static_cast<V*>(nullptr))) {}
template <class V>
LargeVariant<V>::LargeVariant() : V() {}
template <class V>
LargeVariant<V>::LargeVariant(const LargeVariant&) = default;
template <class V>
LargeVariant<V>::LargeVariant(LargeVariant&&) noexcept = default;
template <class V>
LargeVariant<V>& LargeVariant<V>::operator=(const LargeVariant&) = default;
template <class V>
LargeVariant<V>& LargeVariant<V>::operator=(LargeVariant&&) noexcept = default;
template <class V>
LargeVariant<V>::~LargeVariant() = default;

template <class V>
bool LargeVariant<V>::operator==(const LargeVariant& other) const {
  return static_cast<const V&>(*this) == static_cast<const V&>(other);
}

}  // namespace consim::base
