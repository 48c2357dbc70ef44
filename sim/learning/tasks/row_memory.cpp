#include "sim/learning/tasks/row_memory.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <map>
#include <new>
#include <utility>

#include "base/check.h"
#include "base/errors.h"
#include "sim/learning/tasks/row_owner.h"

namespace consim::sim {
namespace {

constexpr std::align_val_t kRowAlignment{64};
constexpr std::size_t kHugePage = std::size_t{2} << 20, kSlab = 8 * kHugePage;
constexpr FilePlace kNoFile{-1, 0};

std::size_t rounded_up(std::size_t bytes, std::size_t unit) {
  return (std::max<std::size_t>(bytes, 1) + unit - 1) / unit * unit;
}

// The allocations of all RowMemory objects, by address.
class Allocations {
 public:
  void add(const std::shared_ptr<void>& owner, std::size_t bytes, FilePlace file) {
    const std::lock_guard guard(mutex_);
    entries_[key(owner.get())] = {owner, bytes, file};
  }
  /// Returns the size of the removed allocation.
  std::size_t remove(const void* first) {
    const std::lock_guard guard(mutex_);
    const auto entry = entries_.extract(key(first));
    return entry ? entry.mapped().bytes : 0;
  }
  /// Returns the owner of the address, and its place if the descriptor isn't negative.
  std::pair<std::shared_ptr<void>, FilePlace> find(const void* address) {
    const std::lock_guard guard(mutex_);
    const auto next = entries_.upper_bound(key(address));
    if (next == entries_.begin()) return {nullptr, kNoFile};
    const auto& [first, entry] = *std::prev(next);
    if (key(address) - first >= entry.bytes) return {nullptr, kNoFile};
    const auto within = static_cast<std::int64_t>(key(address) - first);
    return {entry.owner.lock(), {entry.file.descriptor, entry.file.offset + within}};
  }

 private:
  struct Entry {
    std::weak_ptr<void> owner;
    std::size_t bytes = 0;
    FilePlace file = kNoFile;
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

std::shared_ptr<void> owner_of_row(const void* address) {
  return all_allocations().find(address).first;
}

std::optional<FilePlace> file_of_row(const void* address) {
  const FilePlace place = all_allocations().find(address).second;
  return place.descriptor >= 0 ? std::optional(place) : std::nullopt;
}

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
    // A later fork inherits the remaining views, so it needs their memory too. An earlier one has
    // the file open, which would keep the pages that nothing views.
    if (allocation.use_count() > 1)
      madvise(allocation.get(), bytes, MADV_DOFORK);
    else if (file_ >= 0)
      madvise(allocation.get(), bytes, MADV_REMOVE);
  }
  if (file_ >= 0) close(file_);
}

// `ulimit -f` applies to this file too, and exceeding it would end the process.
void RowMemory::make_mappable() {
  CONSIM_ASSERT(rows_ == 0, rows_);
  rlimit size{};
  if (file_ < 0 && getrlimit(RLIMIT_FSIZE, &size) == 0 && size.rlim_cur == RLIM_INFINITY)
    file_ = memfd_create("consim-rows", MFD_CLOEXEC);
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
  all_allocations().add(allocations_.back(), bytes,
                        {file_, static_cast<std::int64_t>(file_bytes_)});
  for (std::size_t row = bytes / stride_; row-- > 0; ++rows_)
    free_.push_back(first + row * stride_);
}

// Small rows share a mapping, since a process may have only about 65,000. The disk space is
// reserved first, because writing to a mapping on a full disk would kill the process. Pages in
// RAM are left to the threads that first write them.
void RowMemory::allocate_in_file() {
  const std::size_t bytes = rounded_up(stride_, kHugePage);
  const auto end = static_cast<off_t>(file_bytes_);
  if (scratch_.empty() && ftruncate(file_, end + static_cast<off_t>(bytes)) != 0)
    throw std::bad_alloc();
  int error = scratch_.empty() ? 0 : EINTR;
  while (error == EINTR) error = posix_fallocate(file_, end, static_cast<off_t>(bytes));
  if (error != 0)
    base::refuse_file(scratch_,
                      std::string("can't hold the state of the nodes: ") + std::strerror(error));
  add_rows(map(bytes), bytes);
  file_bytes_ += bytes;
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
