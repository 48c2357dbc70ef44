#include "base/description/function.h"

namespace consim::description {

SharedObject::SharedObject() = default;
SharedObject::SharedObject(void* object, void (*destroy)(void*)) : object_(object, destroy) {}
SharedObject::SharedObject(const SharedObject&) = default;
SharedObject& SharedObject::operator=(const SharedObject&) = default;
SharedObject::~SharedObject() = default;

}  // namespace consim::description
