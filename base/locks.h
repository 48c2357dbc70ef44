// Advisory file locks (flock), and file systems that don't support them.
//
// Lustre without the mount option `flock` fails with ENOSYS, NFS without lockd with ENOLCK, and
// Cray's DVS with 524. On these, consim runs without locks and reports that.
//
//   if (try_lock(descriptor, LOCK_EX) == Locking::kBusy) …      // another process holds it
#pragma once

#include <cstdint>
#include <filesystem>

namespace consim::base {

enum class Locking : std::uint8_t { kAcquired, kBusy, kUnsupported };

/// Tries to lock a file without blocking. `operation` is LOCK_EX or LOCK_SH.
Locking try_lock(int descriptor, int operation);

/// Returns whether `file` can be locked, or true if it can't be opened. Briefly holds a shared
/// lock.
bool supports_locks(const std::filesystem::path& file);

}  // namespace consim::base
