// Counter-based random numbers: a pure function of (seed, purpose, node, step), with no shared
// state.
//
// A RandomStream is the sequence of Philox4x32-10 blocks (Random123) with key = (seed, purpose) and
// counter = (block number, place). Two streams that differ in any argument are independent, so a
// draw doesn't depend on other streams, on the number of threads or on the order of events.
// Source: salmon2011parallel.
//
//   RandomStream batch(seed, Purpose::kBatch, {node, step});
//   std::uint64_t k = batch.below(60000);
//   double z = batch.normal();
//
// Guarantees: bitwise reproducible on every platform with IEEE doubles (std:: distributions aren't
// used), except that `normal` calls std::log, std::cos and std::sin, whose last bit may differ
// between C libraries. Complexity: about 5 ns per 32-bit word, 1 ns in bulk; a normal costs half a
// Box-Muller pair.
#pragma once

#include <array>
#include <cstdint>
#include <span>

namespace consim::base {

// Bulk generation of Philox4x32-10 blocks.
//
// A block is four words computed from a key and a counter. Blocks are independent, so with AVX2
// four are computed at once, in a third of the time. The output is identical on all machines.
// Source: salmon2011parallel.
//
//   std::array<std::uint32_t, 400> words;
//   PhiloxStream{.key = {1, 2}, .place = {3, 4}}.write(0, words);    // blocks 0 to 99

struct PhiloxStream {
  std::array<std::uint32_t, 2> key;
  std::array<std::uint32_t, 2> place;  ///< upper half of the counter

  /// Fills `words` with consecutive blocks, starting at block `first`. Its size must be a multiple
  /// of four.
  void write(std::uint64_t first, std::span<std::uint32_t> words) const;
};

/// Identifies the use of a random stream. Results depend on these values: append, never renumber.
enum class Purpose : std::uint32_t {
  kInitialParameters = 1,
  kPartition = 2,
  kBatch = 3,
  kAugmentation = 4,
  kGradientNoise = 6,
  kHeterogeneity = 7,
  kComputeTime = 8,
  kStraggler = 9,
  kTopology = 10,
  kSyntheticData = 11,
  kShuffle = 12,
  kSketch = 13,
  kHalfBatchNoise = 14,
  kNetwork = 15,
  kValidation = 16,
  kSharpness = 17,
  kCompression = 18,
  kNeighbour = 19,
  kLoss = 20,
  kOutage = 21,
  kRule = 22,
  kClients = 23,
  kMembers = 24,
  kAttackers = 25,
  kOptimizer = 26,
  kFragments = 27,
  kLookahead = 28,
  kTest = 100,
};

/// Node and step that a stream belongs to. Unused coordinates stay 0.
struct DrawPlace {
  std::uint64_t node = 0;  ///< below 2^32
  std::uint64_t step = 0;  ///< below 2^32
};

class RandomStream {
 public:
  using result_type = std::uint32_t;

  RandomStream(std::uint64_t seed, Purpose purpose, DrawPlace place = {});

  static constexpr result_type min() { return 0; }
  static constexpr result_type max() { return 0xffffffffu; }
  result_type operator()();
  /// Fills `words` with the values that repeated calls of operator() would return, four times
  /// faster.
  void fill(std::span<result_type> words);

  std::uint64_t bits64();
  /// Uniform on [0, 1), 53 bits.
  double uniform();
  /// Uniform on {0, …, n − 1} without bias. Requires n > 0.
  std::uint64_t below(std::uint64_t n);
  /// Standard normal (Box-Muller).
  double normal();
  /// Exponential with mean 1.
  double exponential();

  template <class T>
  void shuffle(std::span<T> values) {
    for (std::size_t i = values.size(); i > 1; --i) {
      using std::swap;
      swap(values[i - 1], values[below(i)]);
    }
  }

 private:
  void refill();

  PhiloxStream blocks_;
  std::uint64_t block_ = 0;
  std::array<std::uint32_t, 4> words_{};
  unsigned used_ = 4;
  double spare_normal_ = 0;
  bool has_spare_ = false;
};

}  // namespace consim::base
