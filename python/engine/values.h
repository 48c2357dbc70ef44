// Converts between scenario values and Python objects: dicts, lists, numbers, strings, paths and
// NumPy values.
//
//   value_of(settings)                                       // { kind = "top_k", fraction = 0.1 }
//   read_as(sim::compression_format(), settings, "change")   // sim::TopK{0.1}
//
// Errors: InputError with the key's name, for unsupported types and invalid settings. All functions
// require the GIL.
#pragma once

#include <nanobind/nanobind.h>

#include <string>
#include <vector>

#include "base/description/document.h"
#include "base/description/format.h"
#include "base/description/report.h"

namespace consim::python {

namespace nb = nanobind;

/// Converts a scenario value to Python. An unset value becomes None.
nb::object to_python(const description::Value& value);

/// Converts a Python object to a scenario value. `key` is used in error messages.
description::Value value_of(nb::handle object, const std::string& key = "");

/// Returns a "key=value" override for each entry, as for --set.
std::vector<std::string> settings_of(const nb::dict& set);

template <class T>
T read_as(const description::Format<T>& format, nb::handle object, const std::string& key,
          const std::string& directory = ".") {
  description::Report report({""});
  description::Reading reading{report, directory};
  T result;
  description::Value value = value_of(object, key);
  set_places(value, description::kNoText);
  format.read(value, {reading, key}, result);
  report.throw_if_any();
  return result;
}

}  // namespace consim::python
