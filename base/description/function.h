// A callable of any type, like std::function, whose copies share the closure.
//
// The descriptions of keys consist of over a thousand closures that never change. Sharing them
// makes a description cheap to copy, and each closure takes a fraction of std::function's compile
// time.
//
//   const Function<int(int)> twice = [](int x) { return 2 * x; };
//   twice(4);   // 8
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

namespace consim::description {

/// Shared ownership of an object of any type.
class SharedObject {
 public:
  SharedObject();
  SharedObject(void* object, void (*destroy)(void*));
  SharedObject(const SharedObject& other);
  SharedObject& operator=(const SharedObject& other);
  ~SharedObject();

  void* get() const { return object_.get(); }

 private:
  std::shared_ptr<void> object_;
};

template <class Signature>
class Function;

template <class Result, class... Arguments>
class Function<Result(Arguments...)> {
 public:
  Function() = default;
  Function(std::nullptr_t) {}

  template <class Closure>
    requires requires(Closure& closure, Arguments&&... arguments) {
      closure(static_cast<Arguments&&>(arguments)...);
    }
  Function(Closure closure)
      : closure_(new Closure(static_cast<Closure&&>(closure)), &destroy<Closure>),  // NOLINT
        call_(&call<Closure>) {}
  template <class Member, class Class>
  Function(Member Class::* member) : Function(std::mem_fn(member)) {}

  explicit operator bool() const { return call_ != nullptr; }
  bool operator==(std::nullptr_t) const { return call_ == nullptr; }

  /// Requires that the function isn't empty.
  Result operator()(Arguments... arguments) const {
    return call_(closure_.get(), static_cast<Arguments&&>(arguments)...);
  }

 private:
  template <class Closure>
  static Result call(void* closure, Arguments&&... arguments) {
    return (*static_cast<Closure*>(closure))(static_cast<Arguments&&>(arguments)...);
  }
  template <class Closure>
  static void destroy(void* closure) {
    delete static_cast<Closure*>(closure);
  }

  SharedObject closure_;
  Result (*call_)(void*, Arguments&&...) = nullptr;
};

}  // namespace consim::description
