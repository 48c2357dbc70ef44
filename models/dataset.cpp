#include "models/dataset.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "base/errors.h"
#include "base/large_variant_members.h"
#include "base/random.h"
#include "models/draws.h"

namespace consim::models {
namespace {

// Returns the configured number of training samples; nullopt means all.
template <class Set>
std::optional<std::int64_t> wanted_samples(const Set& set) {
  if constexpr (requires { set.files; })
    return set.files.train_samples;
  else
    return set.train_samples;
}

void keep_first(Samples& samples, std::int64_t count) {
  const auto all = static_cast<std::size_t>(samples.size());
  const auto keep = [&](auto& values) {
    if constexpr (requires { values.resize(all); }) {
      values.resize(values.size() / all * static_cast<std::size_t>(count));
      values.shrink_to_fit();
    }
  };
  std::visit(keep, samples.inputs);
  std::visit(keep, samples.targets);
}

// Removes the marked samples from `values` and returns them. All samples have the same size.
template <class T>
std::vector<T> marked_of(std::vector<T>& values, const std::vector<bool>& marked) {
  const std::size_t width = values.size() / marked.size();
  std::vector<T> taken;
  auto end = values.begin();
  for (std::size_t i = 0; i < marked.size(); ++i) {
    const auto sample = std::span(values).subspan(i * width, width);
    if (marked[i])
      taken.insert(taken.end(), sample.begin(), sample.end());
    else
      end = std::ranges::copy(sample, end).out;
  }
  values.erase(end, values.end());
  return taken;
}

NextTokens marked_of(NextTokens& targets, const std::vector<bool>& /*marked*/) { return targets; }

}  // namespace

std::vector<bool> held_out(std::int64_t all, std::int64_t samples) {
  if (samples >= all)
    throw base::InputError(
        {.key = "validation_samples",
         .what = fmt::format("found {}, but there are only {} training samples", samples, all),
         .allowed = fmt::format("expected at most {}", all - 1)});
  const KeyedPermutation order(static_cast<std::uint64_t>(all), {0, base::Purpose::kValidation});
  std::vector<bool> marked(static_cast<std::size_t>(all));
  for (std::int64_t i = 0; i < samples; ++i) marked[order(static_cast<std::uint64_t>(i))] = true;
  return marked;
}

void hold_out(Dataset& data, std::int64_t samples) {
  const std::vector<bool> marked = held_out(data.train.size(), samples);
  const auto take_marked = [&]<class Either>(Either& from) {
    return std::visit([&](auto& values) -> Either { return marked_of(values, marked); }, from);
  };
  data.test = {data.train.shape, take_marked(data.train.inputs), take_marked(data.train.targets)};
}

Dataset load(const DatasetConfig& config, std::uint64_t seed) {
  Dataset data = std::visit([&](const auto& set) { return set.all_samples(seed); }, config);
  data.statistics = channel_statistics(data.train);
  const std::int64_t all = data.train.size();
  const std::int64_t wanted =
      std::visit([](const auto& set) { return wanted_samples(set); }, config).value_or(all);
  if (wanted > all)
    throw base::InputError(
        {.key = "train_samples",
         .what = fmt::format("found {}, but the dataset has only {} training samples", wanted, all),
         .allowed = fmt::format("expected at most {}", all)});
  if (wanted < all) keep_first(data.train, wanted);
  return data;
}

std::optional<std::int64_t> known_train_samples(const DatasetConfig& config) {
  return std::visit(
      []<class Set>(const Set& set) {
        const std::optional<std::int64_t> wanted = wanted_samples(set);
        if constexpr (requires { set.files; })
          if (!wanted && !set.files.data_dir) return std::optional(Set::kTrainSamples);
        return wanted;
      },
      config);
}

std::optional<std::string> data_place(const DatasetConfig& config) {
  return std::visit(
      [](const auto& set) -> std::optional<std::string> {
        if constexpr (requires { set.place(); }) return set.place();
        return std::nullopt;
      },
      config);
}

}  // namespace consim::models

template class consim::base::LargeVariant<consim::models::DatasetConfig::Variant>;
