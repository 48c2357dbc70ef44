#include "models/network.h"

#include "base/joined.h"
#include "base/large_variant_members.h"

#include <fmt/format.h>

namespace consim::models {
namespace {

std::string describe(const DataShape& data) {
  if (data.text && data.input.size() == 2) return "sentences with translations";
  if (data.text) return fmt::format("a text, in samples of {} tokens", data.input.back());
  return fmt::format("samples of {}", base::joined(data.input, " × "));
}

}  // namespace

description::Format<NetworkConfig> network_format() {
  return description::all_parts<NetworkConfig>("name", "the model")
      .format({.section = false, .default_tag = {}, .bare = true});
}

std::vector<base::Problem> check(const NetworkConfig& config, const DataShape& data) {
  const std::string needs = std::visit([&](const auto& one) { return one.unfit(data); }, config);
  if (needs.empty()) return {};
  return {{.key = "model",
           .what = fmt::format("this model {}, but the data are {}", needs, describe(data))}};
}

}  // namespace consim::models

template class consim::base::LargeVariant<consim::models::NetworkConfig::Variant>;
