#include "sim/algorithms/rules/d2.h"

#include <fmt/format.h>

#include "base/description/tagged.h"
#include "topologies/spec.h"
#include "topologies/spectrum.h"

namespace consim::sim {

description::Part<D2::Config> D2::Config::part() {
  return {"d2",
          "D²: D-SGD with a correction that removes the bias of non-IID data; needs a fixed "
          "symmetric W with smallest eigenvalue >= −1/3, such as those of `mixing = "
          "\"lazy_metropolis\"`"};
}

std::optional<Refusal> D2::refused_topology(const topologies::Topology& topology) const {
  if (const auto changing = check_fixed_w(topology)) return changing;
  const topologies::MixingMatrix& w = topology.mixing.at(0);
  const std::string expected = "mixing = \"lazy_metropolis\", or smallest eigenvalue >= −1/3";
  if (!topologies::check_mixing(w).symmetric())
    return Refusal{"a W that isn't symmetric", expected};
  constexpr double kLeast = -1.0 / 3, kRounding = 1e-9;
  const std::optional<double> smallest = topologies::spectrum(w).lambda_n;
  if (!smallest || *smallest >= kLeast - kRounding) return {};
  return Refusal{fmt::format("a W whose smallest eigenvalue is {:.4g}", *smallest), expected};
}

// Until the variables are mixed, the correction holds −X̃.
void D2::adapt(const RuleStep&, Outbox& outbox) const {
  outbox.apply();
  outbox.combine(kModel, {own(kModel), own(correction_)});
  outbox.combine(correction_, {own(correction_), own(kModel, -1)});
}

void D2::mixed(const RuleStep&, std::size_t, Outbox& outbox) const {
  outbox.combine(correction_, {own(correction_), own(kModel)});
}

}  // namespace consim::sim
