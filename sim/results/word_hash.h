// Hashes pieces of memory as if they were contiguous. Hash64 pads the last partial word of each
// call, so partial words are buffered until the next call.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "base/hash.h"

namespace consim::results {

class WordHash {
 public:
  /// Continues this hash.
  explicit WordHash(base::Hash64 start = {}) : hash_(start) {}

  void add(std::string_view bytes) {
    if (!part_.empty()) {
      const std::size_t missing = std::min(8 - part_.size(), bytes.size());
      part_.append(bytes.substr(0, missing));
      bytes.remove_prefix(missing);
      if (part_.size() < 8) return;
      add_words(part_);
      part_.clear();
    }
    add_words(bytes.substr(0, bytes.size() / 8 * 8));
    part_ = bytes.substr(bytes.size() / 8 * 8);
  }
  base::Hash64 result() const {
    base::Hash64 end = hash_;
    end.add_bytes(part_.data(), part_.size());
    return end;
  }

 private:
  void add_words(std::string_view bytes) {
    for (; !bytes.empty(); bytes.remove_prefix(8)) {
      std::uint64_t word = 0;
      std::memcpy(&word, bytes.data(), 8);
      hash_.add(word);
    }
  }

  base::Hash64 hash_;
  std::string part_;
};

}  // namespace consim::results
