#include "sim/learning/operations/attacks.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numbers>
#include <numeric>

#include "base/description/json_schema.h"
#include "base/description/tagged.h"
#include "base/random.h"

namespace consim::sim {

using namespace description;
using base::NodeId;

namespace {

template <class Kind>
Fields<Kind> attacking_nodes() {
  return Fields<Kind>()
      .add(
          static_cast<double Kind::*>(&Kind::fraction), number({.least = 0, .below = 1}),
          {.name = "fraction", .doc = "fraction of the nodes that are Byzantine, chosen at random"})
      .add(static_cast<std::vector<int> Kind::*>(&Kind::nodes),
           list_of(integer<int>(0, std::numeric_limits<int>::max())),
           {.name = "nodes",
            .doc = "zero-based indices of the Byzantine nodes",
            .default_text = "chosen at random"});
}

Format<double> z_format() {
  Format<double> format = number({.above = 0});
  const Format<double> plain = format, automatic = choice<double>({{"auto", ALittle::kAuto}});
  format.allowed += ", or \"auto\"";
  format.schema = [=] { return either_schema(plain.schema(), automatic.schema()); };
  format.read = [=](const Value& value, const At& at, double& out) {
    return (value.get<std::string>() != nullptr ? automatic : plain).read(value, at, out);
  };
  format.write = [=](const double& z) {
    return (z == ALittle::kAuto ? automatic : plain).write(z);
  };
  return format;
}

}  // namespace

Part<NoAttack> NoAttack::part() { return {"none", "all nodes are honest"}; }

Part<FlippedSigns> FlippedSigns::part() {
  return Part<FlippedSigns>{"sign_flipping",
                            "sign flipping, where Byzantine nodes send −s x instead of x",
                            attacking_nodes<FlippedSigns>().add(
                                &FlippedSigns::scale, number({.above = 0}),
                                {.name = "scale", .doc = "scale s of the flipped values"})};
}

Part<AddedNoise> AddedNoise::part() {
  return {
      "noise", "Byzantine nodes add Gaussian noise to their messages",
      attacking_nodes<AddedNoise>().add(&AddedNoise::deviation, number({.above = 0}),
                                        {.name = "std", .doc = "standard deviation of the noise"})};
}

Part<OldModels> OldModels::part() {
  return Part<OldModels>{"stale", "Byzantine nodes send a stale model, their initial parameters",
                         attacking_nodes<OldModels>()};
}

Part<CopiedModels> CopiedModels::part() {
  return Part<CopiedModels>{
      "mimic", "mimic attack, where Byzantine nodes send the values of the first honest node",
      attacking_nodes<CopiedModels>()};
}

Part<ALittle> ALittle::part() {
  return Part<ALittle>{
      "alie",
      "A Little Is Enough (ALIE), where Byzantine nodes send the honest nodes' "
      "coordinate-wise mean minus z standard deviations",
      attacking_nodes<ALittle>()
          .add(&ALittle::deviations, z_format(),
               {.name = "z",
                .doc = "number of standard deviations z; `auto`: the paper's value for the numbers "
                       "of all and of Byzantine nodes, or clients with client sampling"})
          .add(&ALittle::unbiased, flag(),
               {.name = "unbiased",
                .doc = "use the sample standard deviation, with Bessel's correction, as torch.std "
                       "does"})};
}

Part<InnerProduct> InnerProduct::part() {
  return Part<InnerProduct>{
      "ipm",
      "inner product manipulation (IPM), where Byzantine nodes send −ε times the mean of the "
      "honest nodes",
      attacking_nodes<InnerProduct>().add(&InnerProduct::scale, number({.above = 0}),
                                          {.name = "scale", .doc = "attack strength ε"})};
}

Part<FlippedLabels> FlippedLabels::part() {
  return Part<FlippedLabels>{
      "label_flipping",
      "label flipping, where Byzantine nodes train on class C − 1 − c instead of c",
      attacking_nodes<FlippedLabels>()};
}

double alie_z(int nodes, int byzantine) {
  const int below = nodes - nodes / 2 - 1, honest = nodes - byzantine;
  if (below <= 0 || below >= honest) return std::numeric_limits<double>::quiet_NaN();
  if (2 * below == honest) return 0;
  double low = -10, high = 10;
  for (int k = 0; k < 64; ++k) {
    const double z = (low + high) / 2;
    (std::erfc(-z / std::numbers::sqrt2) / 2 * honest < below ? low : high) = z;
  }
  return low;
}

std::vector<NodeId> attackers(const Attack& attack, int nodes, std::uint64_t seed) {
  std::vector<NodeId> found = std::visit(
      [&]<class Kind>(const Kind& kind) -> std::vector<NodeId> {
        if constexpr (std::is_same_v<Kind, NoAttack>) {
          return {};
        } else {
          if (!kind.nodes.empty()) return {kind.nodes.begin(), kind.nodes.end()};
          std::vector<NodeId> order(static_cast<std::size_t>(nodes));
          std::iota(order.begin(), order.end(), 0);
          base::RandomStream(seed, base::Purpose::kAttackers).shuffle(std::span(order));
          order.resize(std::min(static_cast<std::size_t>(std::llround(kind.fraction * nodes)),
                                order.size() - 1));
          return order;
        }
      },
      attack);
  std::ranges::sort(found);
  return found;
}

namespace {

template <class T>
void add_noise(double deviation, const CompressionPlace& place, std::span<const T> own,
               std::span<T> out) {
  base::RandomStream draw(place.seed, base::Purpose::kAttackers,
                          {static_cast<std::uint64_t>(place.node) + 1, place.step});
  for (std::size_t c = 0; c < out.size(); ++c)
    out[c] = own[c] + static_cast<T>(deviation * draw.normal());
}

// Computes scale·mean + deviations·(standard deviation) over the honest rows, coordinate-wise.
template <class T>
void shifted_mean(double scale, double deviations, bool unbiased, std::span<const T* const> honest,
                  std::span<T> out) {
  const auto n = static_cast<double>(honest.size());
  const double divisor = unbiased && n > 1 ? n - 1 : n;
  for (std::size_t c = 0; c < out.size(); ++c) {
    double sum = 0, squares = 0;
    for (const T* row : honest) sum += static_cast<double>(row[c]);
    const double mean = sum / n;
    for (const T* row : honest) {
      const double apart = static_cast<double>(row[c]) - mean;
      squares += apart * apart;
    }
    out[c] = static_cast<T>(scale * mean + deviations * std::sqrt(squares / divisor));
  }
}

}  // namespace

template <class T>
void forge(const Attack& attack, const CompressionPlace& place, const AttackRows<T>& rows) {
  const auto& [own, honest, out] = rows;
  if (const auto* flipped = std::get_if<FlippedSigns>(&attack))
    std::ranges::transform(own, out.begin(),
                           [s = static_cast<T>(flipped->scale)](T x) { return -s * x; });
  else if (const auto* noise = std::get_if<AddedNoise>(&attack))
    add_noise(noise->deviation, place, own, out);
  else if (const auto* little = std::get_if<ALittle>(&attack))
    shifted_mean(1, -little->deviations, little->unbiased, honest, out);
  else if (const auto* product = std::get_if<InnerProduct>(&attack))
    shifted_mean(-product->scale, 0, false, honest, out);
  else
    CONSIM_ASSERT(false, attack.index());
}

template void forge(const Attack&, const CompressionPlace&, const AttackRows<float>&);
template void forge(const Attack&, const CompressionPlace&, const AttackRows<double>&);

}  // namespace consim::sim
