#include "sim/learning/tasks/row_memory.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <map>
#include <new>
#include <utility>

#include "base/errors.h"
#include "sim/learning/tasks/row_owner.h"

namespace consim::sim {
namespace {

constexpr std::align_val_t kRowAlignment{64};
constexpr std::size_t kHugePage = std::size_t{2} << 20, kSlab = 8 * kHugePage;

std::size_t rounded_up(std::size_t bytes, std::size_t unit) {
  return (std::max<std::size_t>(bytes, 1) + unit - 1) / unit * unit;
}

// The allocations of all RowMemory objects, by address.
class Allocations {
 public:
  void add(const std::shared_ptr<void>& owner, std::size_t bytes) {
    const std::lock_guard guard(mutex_);
    entries_[key(owner.get())] = {owner, bytes};
  }
  /// Returns the size of the removed allocation.
  std::size_t remove(const void* first) {
    const std::lock_guard guard(mutex_);
    const auto entry = entries_.extract(key(first));
    return entry ? entry.mapped().bytes : 0;
  }
  std::shared_ptr<void> find(const void* address) {
    const std::lock_guard guard(mutex_);
    const auto next = entries_.upper_bound(key(address));
    if (next == entries_.begin()) return nullptr;
    const auto& [first, entry] = *std::prev(next);
    return key(address) - first < entry.bytes ? entry.owner.lock() : nullptr;
  }

 private:
  struct Entry {
    std::weak_ptr<void> owner;
    std::size_t bytes = 0;
  };
  static std::uintptr_t key(const void* at) { return reinterpret_cast<std::uintptr_t>(at); }

  std::mutex mutex_;
  std::map<std::uintptr_t, Entry> entries_;
};

// It is never destroyed, since a thread may still be training when the process exits.
Allocations& all_allocations() {
  static auto* all = new Allocations;
  return *all;
}

}  // namespace

std::shared_ptr<void> owner_of_row(const void* address) { return all_allocations().find(address); }

RowMemory::RowMemory(std::size_t row_bytes, std::string scratch)
    : stride_(rounded_up(row_bytes, static_cast<std::size_t>(kRowAlignment))),
      scratch_(std::move(scratch)) {
  if (scratch_.empty()) return;
  std::string name = scratch_ + "/consim-rows-XXXXXX";
  file_ = mkostemp(name.data(), O_CLOEXEC);
  if (file_ < 0)
    base::refuse_file(scratch_, std::string("can't hold a scratch file: ") + std::strerror(errno));
  unlink(name.c_str());
}

RowMemory::~RowMemory() {
  for (const std::shared_ptr<void>& allocation : allocations_) {
    const std::size_t bytes = all_allocations().remove(allocation.get());
    // A forked process inherits the remaining views, so it needs their memory too.
    if (allocation.use_count() > 1) madvise(allocation.get(), bytes, MADV_DOFORK);
  }
  if (file_ >= 0) close(file_);
}

std::byte* RowMemory::take() {
  const std::lock_guard guard(mutex_);
  if (free_.empty()) allocate();
  std::byte* row = free_.back();
  free_.pop_back();
  peak_ = std::max(peak_, rows_ - free_.size());
  return row;
}

void RowMemory::give_back(std::byte* row) {
  const std::lock_guard guard(mutex_);
  free_.push_back(row);
}

std::size_t RowMemory::rows() const {
  const std::lock_guard guard(mutex_);
  return peak_;
}

// Once small rows are many, they share huge pages, which saves page faults and TLB misses.
void RowMemory::allocate() {
  if (file_ >= 0) return allocate_in_file();
  if (stride_ < kHugePage && rows_ * stride_ < kSlab) {
    allocations_.emplace_back(::operator new(stride_, kRowAlignment),
                              [](void* row) { ::operator delete(row, kRowAlignment); });
    return add_rows(static_cast<std::byte*>(allocations_.back().get()), stride_);
  }
  const std::size_t bytes = stride_ < kHugePage ? kSlab : stride_;
  std::byte* first = map(bytes);
  madvise(first, bytes, MADV_HUGEPAGE);
  add_rows(first, bytes);
}

void RowMemory::add_rows(std::byte* first, std::size_t bytes) {
  all_allocations().add(allocations_.back(), bytes);
  for (std::size_t row = bytes / stride_; row-- > 0; ++rows_)
    free_.push_back(first + row * stride_);
}

// Small rows share a mapping, since a process may have only about 65,000. The disk space is
// reserved first, because writing to a mapping on a full disk would kill the process.
void RowMemory::allocate_in_file() {
  const std::size_t bytes = rounded_up(stride_, kHugePage);
  const auto end = static_cast<off_t>(file_bytes_);
  int error = EINTR;
  while (error == EINTR) error = posix_fallocate(file_, end, static_cast<off_t>(bytes));
  if (error != 0)
    base::refuse_file(scratch_,
                      std::string("can't hold the state of the nodes: ") + std::strerror(error));
  std::byte* first = map(bytes);
  file_bytes_ += bytes;
  add_rows(first, bytes);
}

// Forked worker processes don't inherit the mapping, or they would keep a copy of every page that
// changes later.
std::byte* RowMemory::map(std::size_t bytes) {
  const int sharing = file_ >= 0 ? MAP_SHARED : MAP_PRIVATE | MAP_ANONYMOUS;
  void* pages =
      mmap(nullptr, bytes, PROT_READ | PROT_WRITE, sharing, file_, static_cast<off_t>(file_bytes_));
  if (pages == MAP_FAILED) throw std::bad_alloc();
  allocations_.emplace_back(pages, [bytes](void* begin) { munmap(begin, bytes); });
  madvise(pages, bytes, MADV_DONTFORK);
  return static_cast<std::byte*>(pages);
}

}  // namespace consim::sim
