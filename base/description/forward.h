// Forward declarations for headers of configurable components. Their sources include the
// definitions.
#pragma once

namespace consim::description {

struct At;
template <class V>
struct Format;
template <class T>
class Fields;
template <class A>
struct Part;
template <class V>
struct Option;

}  // namespace consim::description
