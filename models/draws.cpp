#include "models/draws.h"

#include <algorithm>
#include <array>
#include <boost/random/normal_distribution.hpp>
#include <cmath>
#include <cstdint>

#include "base/check.h"

namespace consim::models {

namespace {

// Prefetches random words for a block of normal variates. Each variate needs at least two words, so
// that many are fetched in bulk. The extra words needed after ziggurat rejections are drawn one at
// a time, so the stream never advances past an unused word.
class WordsAhead {
 public:
  using result_type = base::RandomStream::result_type;
  static constexpr std::size_t kNumbers = 256;

  explicit WordsAhead(base::RandomStream& stream) : stream_(stream) {}

  static constexpr result_type min() { return base::RandomStream::min(); }
  static constexpr result_type max() { return base::RandomStream::max(); }

  void draw(std::size_t numbers) {
    used_ = 0;
    size_ = 2 * numbers;
    stream_.fill(std::span(words_).first(size_));
  }
  result_type operator()() { return used_ < size_ ? words_[used_++] : stream_(); }

 private:
  base::RandomStream& stream_;
  std::array<result_type, 2 * kNumbers> words_;
  std::size_t used_ = 0, size_ = 0;
};

}  // namespace

void fill_normals(base::RandomStream& stream, std::span<double> values) {
  boost::random::normal_distribution<double> normal;
  WordsAhead words(stream);
  while (!values.empty()) {
    const std::size_t count = std::min(values.size(), WordsAhead::kNumbers);
    words.draw(count);
    for (double& value : values.first(count)) value = normal(words);
    values = values.subspan(count);
  }
}

namespace {

// Returns a uniform variate in the open interval (0, 1), so that its logarithm is finite.
double open_uniform(base::RandomStream& stream) {
  for (;;)
    if (const double u = stream.uniform(); u > 0) return u;
}

double log_gamma_from_one(base::RandomStream& stream, double shape) {
  const double d = shape - 1.0 / 3.0;
  const double c = 1.0 / std::sqrt(9.0 * d);
  for (;;) {
    const double z = stream.normal();
    const double root = 1 + c * z;
    if (root <= 0) continue;
    const double v = root * root * root;
    const double log_v = 3 * std::log(root);
    if (std::log(open_uniform(stream)) < 0.5 * z * z + d - d * v + d * log_v)
      return std::log(d) + log_v;
  }
}

}  // namespace

double log_gamma_draw(base::RandomStream& stream, double shape) {
  CONSIM_ASSERT(shape > 0 && std::isfinite(shape), shape);
  if (shape >= 1) return log_gamma_from_one(stream, shape);
  const double larger = log_gamma_from_one(stream, shape + 1);
  return larger + std::log(open_uniform(stream)) / shape;
}

void fill_log_gamma(base::RandomStream& stream, double shape, std::span<double> values) {
  for (double& value : values) value = log_gamma_draw(stream, shape);
}

namespace {

__extension__ using Wide = unsigned __int128;

// Applies the SplitMix64 finalizer, then maps to an integer below `range` by multiply and shift
// (bias below range / 2^64).
std::uint64_t scatter(std::uint64_t value, std::uint64_t key, std::uint64_t range) {
  std::uint64_t z = value * 0x9e3779b97f4a7c15u + key;
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
  z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
  z ^= z >> 31;
  return static_cast<std::uint64_t>((static_cast<Wide>(z) * range) >> 64);
}

std::uint64_t ceil_sqrt(std::uint64_t n) {
  auto root = static_cast<std::uint64_t>(std::sqrt(static_cast<double>(n)));
  while (root * root < n) ++root;
  while (root > 1 && (root - 1) * (root - 1) >= n) --root;
  return root;
}

}  // namespace

KeyedPermutation::KeyedPermutation(std::uint64_t size, base::RandomStream key)
    : size_(size), left_(ceil_sqrt(size)), right_(0) {
  CONSIM_ASSERT(size >= 1 && size <= (std::uint64_t{1} << 62), size);
  right_ = (size + left_ - 1) / left_;
  for (std::uint64_t& word : keys_) word = key.bits64();
}

std::uint64_t KeyedPermutation::operator()(std::uint64_t i) const {
  CONSIM_ASSERT(i < size_, i, size_);
  do i = once(i);
  while (i >= size_);
  return i;
}

std::uint64_t KeyedPermutation::once(std::uint64_t i) const {
  std::uint64_t left = i % left_;
  std::uint64_t right = i / left_;
  for (int round = 0; round < kRounds; round += 2) {
    left += scatter(right, keys_[static_cast<std::size_t>(round)], left_);
    if (left >= left_) left -= left_;
    right += scatter(left, keys_[static_cast<std::size_t>(round) + 1], right_);
    if (right >= right_) right -= right_;
  }
  return right * left_ + left;
}

}  // namespace consim::models
