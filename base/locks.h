// Advisory file locks (flock), and file systems that don't support them.
//
// Lustre without the mount option `flock` fails with ENOSYS, NFS without lockd with ENOLCK, and
// Cray's DVS with 524. There consim works without locks, and says so.
//
//   if (try_lock(descriptor, LOCK_EX) == Locking::kBusy) …      // another process holds it
#pragma once

#include <cstdint>
#include <filesystem>

namespace consim::base {

enum class Locking : std::uint8_t { kAcquired, kBusy, kUnsupported };

/// Never waits. `operation` is LOCK_EX or LOCK_SH.
Locking try_lock(int descriptor, int operation);

/// Whether this file can be locked; true if it can't be opened. Holds a shared lock for an instant.
bool supports_locks(const std::filesystem::path& file);

}  // namespace consim::base
