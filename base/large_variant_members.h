// The members of LargeVariant, for the one source file that instantiates it (base/large_variant.h).
#pragma once

#include "base/large_variant.h"

namespace consim::base {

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
