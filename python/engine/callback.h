// Calls from the engine into Python.
//
//   call(gradient, seed, …);          // throws CallbackError instead of nb::python_error
//
// A Python exception ends the run. The result file records it in one line, such as "ValueError: bad
// shape", and consim.run re-raises the original exception.
#pragma once

#include <nanobind/nanobind.h>
#include <nanobind/stl/string.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/errors.h"

namespace consim::python {

namespace nb = nanobind;

class CallbackError final : public base::CallerError {
 public:
  /// Requires the GIL.
  explicit CallbackError(nb::python_error error)
      : base::CallerError(text_of(error)),
        error_(std::make_shared<nb::python_error>(std::move(error))) {}

  const nb::python_error& error() const { return *error_; }

 private:
  static std::string text_of(const nb::python_error& error) {
    const nb::str type(error.type().attr("__name__")), message(error.value());
    return std::string(type.c_str()) + ": " + message.c_str();
  }
  std::shared_ptr<nb::python_error> error_;
};

/// A reference to a Python object that may be dropped without holding the GIL.
class HeldObject {
 public:
  explicit HeldObject(nb::object object) : object_(std::move(object)) {}
  ~HeldObject() {
    const nb::gil_scoped_acquire lock;
    object_.reset();
  }
  HeldObject(const HeldObject&) = delete;
  HeldObject& operator=(const HeldObject&) = delete;

  const nb::object& operator*() const { return object_; }
  const nb::object* operator->() const { return &object_; }

 private:
  nb::object object_;
};

/// Calls `function`, and wraps a Python exception in CallbackError. Requires the GIL.
template <class... Arguments>
nb::object call(const nb::object& function, const Arguments&... arguments) {
  try {
    return function(arguments...);
  } catch (nb::python_error& error) {
    throw CallbackError(std::move(error));
  }
}

/// Returns a receiver of notes that calls a Python function, which must outlive it. It may be
/// called without the GIL.
inline std::function<void(const std::string&)> notes_to(nb::handle warn) {
  return [warn](const std::string& note) {
    const nb::gil_scoped_acquire lock;
    warn(note);
  };
}

}  // namespace consim::python
