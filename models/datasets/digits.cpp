#include "models/datasets/digits.h"

#include <span>

#include "base/description/tagged.h"
#include "models/files/packed_file.h"

namespace consim::models {
namespace {

constexpr std::size_t kDigits = 1797;
constexpr std::size_t kDigitBytes = 1 + 8 * 8;  // label and pixels

Samples samples_of(std::span<const std::uint8_t> bytes) {
  Bytes pixels;
  Classes classes;
  for (; !bytes.empty(); bytes = bytes.subspan(kDigitBytes)) {
    const auto digit = bytes.first(kDigitBytes);
    classes.push_back(digit.front());
    pixels.insert(pixels.end(), digit.begin() + 1, digit.end());
  }
  return {{1, 8, 8}, std::move(pixels), std::move(classes)};
}

}  // namespace

description::Part<Digits> Digits::part() {
  using namespace description;
  Fields<Digits> keys;
  keys.add(&Digits::train_samples, integer<std::int64_t>(1, kTrainSamples),
           {.name = "train_samples", .doc = "use only this many training samples, from the start"});
  return {"digits", "1,797 grayscale images of digits, 8 × 8; needs no files", keys};
}

Published Digits::published() const {
  return {.folder = "", .address = "https://doi.org/10.24432/C50P49"};
}

Dataset Digits::all_samples(std::uint64_t /*seed*/) const {
  const std::string_view packed = embedded_digits().front().text;
  const Bytes bytes = unpacked("digits.gz", {packed.begin(), packed.end()}, kDigits * kDigitBytes);
  const std::size_t tests = kTrainSamples * kDigitBytes;
  return {.outputs = 10,
          .train = samples_of(std::span(bytes).first(tests)),
          .test = samples_of(std::span(bytes).subspan(tests))};
}

}  // namespace consim::models
