// Values of Python as a scenario has them, and back: dicts, lists, numbers and texts, also of
// NumPy.
//
//   value_of(settings)                                       // { kind = "top_k", fraction = 0.1 }
//   read_as(sim::compression_format(), settings, "change")   // sim::TopK{0.1}
//
// Errors: InputError, which names the key, for types that no scenario has and for wrong settings.
// Require Python's lock.
#pragma once

#include <nanobind/nanobind.h>

#include <string>
#include <utility>
#include <vector>

#include "base/description/document.h"
#include "base/description/format.h"
#include "base/description/report.h"

namespace consim::python {

namespace nb = nanobind;

/// What isn't given becomes None.
nb::object to_python(const description::Value& value);

/// `key`: for messages.
description::Value value_of(nb::handle object, const std::string& key = "");

/// "key=value" for each entry, as --set takes them.
std::vector<std::string> settings_of(const nb::dict& set);

template <class T>
T read_as(const description::Format<T>& format, nb::handle object, const std::string& key) {
  description::Report report({""});
  description::Reading reading{report, "."};
  T result;
  format.read(value_of(object, key), {reading, key}, result);
  std::vector<base::Problem> problems = report.sorted();
  for (base::Problem& problem : problems) problem.line = problem.column = 0;  // there is no text
  if (!problems.empty()) throw base::InputError(std::move(problems));
  return result;
}

}  // namespace consim::python
