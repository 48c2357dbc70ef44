// Converts between the engine's vectors and NumPy arrays. All functions require the GIL.
//
//   call(gradient, view_of(parameters));       // the array is valid only during the call
#pragma once

#include <nanobind/nanobind.h>
#include <nanobind/ndarray.h>

#include <cstdint>
#include <vector>

#include "sim/learning/learner.h"

namespace consim::python {

namespace nb = nanobind;

/// Copies a one-dimensional array.
template <class T>
std::vector<T> numbers(nb::handle array) {
  const auto view =
      nb::cast<nb::ndarray<const T, nb::ndim<1>, nb::c_contig, nb::device::cpu>>(array);
  return {view.data(), view.data() + view.size()};
}

/// Wraps memory as a NumPy array. NumPy checks every copy's size, so Python can't write beyond it.
template <class T>
nb::object view_of(const T* data, std::size_t size) {
  static T nothing{};  // NumPy would allocate for a null pointer
  return nb::cast(nb::ndarray<nb::numpy, T>(size == 0 ? &nothing : const_cast<T*>(data), 1, &size,
                                            nb::handle()),
                  nb::rv_policy::reference);
}

inline nb::object view_of(sim::ConstRow row) {
  const auto size = static_cast<std::size_t>(row.size());
  return row.scalar() == sim::Scalar::kFloat ? view_of(row.as<float>().data(), size)
                                             : view_of(row.as<double>().data(), size);
}

inline nb::object view_of(const std::vector<std::int64_t>& samples) {
  return view_of(samples.data(), samples.size());
}

}  // namespace consim::python
