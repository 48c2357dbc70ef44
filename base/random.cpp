#include "base/random.h"

#include <algorithm>
#include <cmath>
#include <numbers>

#include "base/check.h"

#ifdef __x86_64__
#include <immintrin.h>
#endif

namespace consim::base {

namespace {

constexpr std::size_t kWords = 4;  // words per block
constexpr int kRounds = 10;

// Philox constants: the multipliers of two counter words, and the key increments per round.
constexpr std::uint32_t kFactor[2] = {0xd2511f53, 0xcd9e8d57};
constexpr std::uint32_t kKeyStep[2] = {0x9e3779b9, 0xbb67ae85};

void write_one(const PhiloxStream& stream, std::uint64_t block, std::uint32_t* words) {
  std::uint32_t counter[kWords] = {static_cast<std::uint32_t>(block),
                                   static_cast<std::uint32_t>(block >> 32), stream.place[0],
                                   stream.place[1]};
  std::uint32_t key[2] = {stream.key[0], stream.key[1]};
  for (int round = 0; round < kRounds; ++round) {
    const std::uint64_t first = std::uint64_t{kFactor[0]} * counter[0];
    const std::uint64_t second = std::uint64_t{kFactor[1]} * counter[2];
    counter[0] = static_cast<std::uint32_t>(second >> 32) ^ counter[1] ^ key[0];
    counter[1] = static_cast<std::uint32_t>(second);
    counter[2] = static_cast<std::uint32_t>(first >> 32) ^ counter[3] ^ key[1];
    counter[3] = static_cast<std::uint32_t>(first);
    key[0] += kKeyStep[0];
    key[1] += kKeyStep[1];
  }
  std::ranges::copy(counter, words);
}

#ifdef __x86_64__

constexpr std::size_t kLanes = 4;   // blocks per vector
constexpr std::size_t kGroups = 2;  // vectors computed in an interleaved fashion

// Each 64-bit lane holds a word in its lower half. The upper half is ignored.
using Words = __m256i;

[[gnu::target("avx2")]] inline Words all(std::uint32_t word) { return _mm256_set1_epi64x(word); }

[[gnu::target("avx2")]] inline Words upper(Words lanes) { return _mm256_srli_epi64(lanes, 32); }

[[gnu::target("avx2")]] inline Words mix(Words a, Words b, Words key) {
  return _mm256_xor_si256(_mm256_xor_si256(a, b), key);
}

// Packs lane i of `even` and lane i of `odd` into two consecutive words.
[[gnu::target("avx2")]] inline Words pairs(Words even, Words odd) {
  return _mm256_blend_epi32(even, _mm256_slli_epi64(odd, 32), 0b10101010);
}

[[gnu::target("avx2")]] void write_group(const PhiloxStream& stream, std::uint64_t block,
                                         std::uint32_t* words) {
  Words counter[kGroups][kWords];
  for (auto& lanes : counter) {
    lanes[0] = _mm256_add_epi64(_mm256_set1_epi64x(static_cast<long long>(block)),
                                _mm256_set_epi64x(3, 2, 1, 0));
    lanes[1] = upper(lanes[0]);
    lanes[2] = all(stream.place[0]);
    lanes[3] = all(stream.place[1]);
    block += kLanes;
  }
  std::uint32_t key[2] = {stream.key[0], stream.key[1]};
  for (int round = 0; round < kRounds; ++round) {
    for (auto& lanes : counter) {
      const Words first = _mm256_mul_epu32(all(kFactor[0]), lanes[0]);
      const Words second = _mm256_mul_epu32(all(kFactor[1]), lanes[2]);
      lanes[0] = mix(upper(second), lanes[1], all(key[0]));
      lanes[1] = second;
      lanes[2] = mix(upper(first), lanes[3], all(key[1]));
      lanes[3] = first;
    }
    key[0] += kKeyStep[0];
    key[1] += kKeyStep[1];
  }
  for (const auto& lanes : counter) {
    const Words front = pairs(lanes[0], lanes[1]), back = pairs(lanes[2], lanes[3]);
    const Words even = _mm256_unpacklo_epi64(front, back), odd = _mm256_unpackhi_epi64(front, back);
    auto* output = reinterpret_cast<Words*>(words);
    _mm256_storeu_si256(output, _mm256_permute2x128_si256(even, odd, 0x20));
    _mm256_storeu_si256(output + 1, _mm256_permute2x128_si256(even, odd, 0x31));
    words += kLanes * kWords;
  }
}

#endif

}  // namespace

void PhiloxStream::write(std::uint64_t first, std::span<std::uint32_t> words) const {
  CONSIM_ASSERT(words.size() % kWords == 0, words.size());
  std::size_t done = 0;
#ifdef __x86_64__
  constexpr std::size_t kAtOnce = kGroups * kLanes * kWords;
  if (words.size() >= kAtOnce && __builtin_cpu_supports("avx2"))
    for (; done + kAtOnce <= words.size(); done += kAtOnce)
      write_group(*this, first + done / kWords, words.data() + done);
#endif
  for (; done < words.size(); done += kWords)
    write_one(*this, first + done / kWords, words.data() + done);
}

namespace {

__extension__ using Wide = unsigned __int128;

// Mixes the 64-bit seed and the 32-bit purpose into the 64-bit key with SplitMix64's finalizer, so
// that different pairs get unrelated keys.
std::array<std::uint32_t, 2> make_key(std::uint64_t seed, Purpose purpose) {
  std::uint64_t z = seed + 0x9e3779b97f4a7c15u * (static_cast<std::uint64_t>(purpose) + 1);
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
  z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
  z ^= z >> 31;
  return {static_cast<std::uint32_t>(z), static_cast<std::uint32_t>(z >> 32)};
}

}  // namespace

RandomStream::RandomStream(std::uint64_t seed, Purpose purpose, DrawPlace place)
    : blocks_{.key = make_key(seed, purpose),
              .place = {static_cast<std::uint32_t>(place.node),
                        static_cast<std::uint32_t>(place.step)}} {
  CONSIM_ASSERT(place.node <= max() && place.step <= max(), place.node, place.step);
}

void RandomStream::refill() {
  blocks_.write(block_, words_);
  ++block_;
  used_ = 0;
}

RandomStream::result_type RandomStream::operator()() {
  if (used_ == words_.size()) refill();
  return words_[used_++];
}

void RandomStream::fill(std::span<result_type> words) {
  const std::size_t begun = std::min(words.size(), words_.size() - used_);
  for (result_type& word : words.first(begun)) word = (*this)();
  words = words.subspan(begun);
  const std::size_t blocks = words.size() / words_.size();
  blocks_.write(block_, words.first(blocks * words_.size()));
  block_ += blocks;
  for (result_type& word : words.subspan(blocks * words_.size())) word = (*this)();
}

std::uint64_t RandomStream::bits64() {
  const std::uint64_t low = (*this)();
  return low | (static_cast<std::uint64_t>((*this)()) << 32);
}

double RandomStream::uniform() { return static_cast<double>(bits64() >> 11) * 0x1p-53; }

// Lemire's multiply-and-shift with rejection.
std::uint64_t RandomStream::below(std::uint64_t n) {
  CONSIM_ASSERT(n > 0);
  const std::uint64_t threshold = (0 - n) % n;
  for (;;) {
    const Wide product = static_cast<Wide>(bits64()) * n;
    if (static_cast<std::uint64_t>(product) >= threshold)
      return static_cast<std::uint64_t>(product >> 64);
  }
}

double RandomStream::normal() {
  if (has_spare_) {
    has_spare_ = false;
    return spare_normal_;
  }
  const double radius = std::sqrt(-2.0 * std::log(1.0 - uniform()));
  const double angle = 2.0 * std::numbers::pi * uniform();
  spare_normal_ = radius * std::sin(angle);
  has_spare_ = true;
  return radius * std::cos(angle);
}

double RandomStream::exponential() { return -std::log(1.0 - uniform()); }

}  // namespace consim::base
