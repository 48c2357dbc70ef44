#include "python/engine/rule_variables.h"

#include <nanobind/stl/string.h>

#include "base/description/tagged.h"
#include "python/engine/values.h"

namespace consim::python {
namespace {

// The compressors of power_gossip and event_triggered, which scenarios can't select by name.
description::Fields<sim::LowRank> low_rank_fields() {
  using namespace description;
  return Fields<sim::LowRank>()
      .add(&sim::LowRank::rank, integer<int>(1, 1000),
           {.name = "rank", .doc = "rank of the approximation"})
      .add(&sim::LowRank::side,
           choice<sim::Side>({{"right", sim::Side::kRight}, {"left", sim::Side::kLeft}}),
           {.name = "side", .doc = "which factor is sent"});
}

description::Fields<sim::Threshold> threshold_fields() {
  return description::Fields<sim::Threshold>().add(
      &sim::Threshold::least, description::number({.least = 0}),
      {.name = "threshold", .doc = "the variable is sent only if its norm exceeds this"});
}

description::Fields<sim::DeclaredSize> declared_fields() {
  using namespace description;
  return Fields<sim::DeclaredSize>()
      .add(&sim::DeclaredSize::ratio, number({.least = 0, .most = 100}),
           {.name = "ratio", .doc = "size on the wire, relative to the selected tensors"})
      .add(&sim::DeclaredSize::bytes, integer<std::int64_t>(0, std::int64_t{1} << 36),
           {.name = "bytes", .doc = "further bytes per message"})
      .add(&sim::DeclaredSize::include, list_of(any_text()),
           {.name = "include", .doc = "patterns of the parameters to send"})
      .add(&sim::DeclaredSize::exclude, list_of(any_text()),
           {.name = "exclude", .doc = "patterns of the parameters not to send"});
}

sim::Compression compression_of(const nb::dict& settings, const std::string& key) {
  const auto kind = nb::cast<std::string>(nb::str(settings.get("kind", nb::str(""))));
  if (kind != "low_rank" && kind != "threshold" && kind != "declared")
    return read_as(sim::compression_format(), settings, key);
  nb::dict rest;
  rest.update(settings);
  nb::del(rest["kind"]);
  if (kind == "declared") return read_as(description::table(declared_fields()), rest, key);
  if (kind == "threshold") return read_as(description::table(threshold_fields()), rest, key);
  return read_as(description::table(low_rank_fields()), rest, key);
}

}  // namespace

sim::Variable declare(sim::Variables& variables, const std::string& name, nb::handle how) {
  if (name == variables.name(sim::kModel)) return declare(variables, "self." + name, how);  // not x
  if (how.is_none()) return variables.declare(name);
  if (nb::isinstance<nb::dict>(how))
    return variables.declare(name, compression_of(nb::cast<nb::dict>(how), name));
  enum class Kind : std::uint8_t { kPrivate, kEarly, kClient, kNode, kCommon };
  const auto kinds = description::choice<Kind>({{"private", Kind::kPrivate},
                                                {"early", Kind::kEarly},
                                                {"client", Kind::kClient},
                                                {"node", Kind::kNode},
                                                {"common", Kind::kCommon}});
  const Kind kind = read_as(kinds, how, name);
  if (kind == Kind::kCommon) return variables.declare(name);
  if (kind == Kind::kClient) return variables.declare_client(name);
  if (kind == Kind::kNode) return variables.declare_node(name);
  return kind == Kind::kPrivate ? variables.declare_private(name) : variables.declare_early(name);
}

}  // namespace consim::python
