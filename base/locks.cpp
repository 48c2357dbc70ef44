#include "base/locks.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>

namespace consim::base {

Locking try_lock(int descriptor, int operation) {
  while (::flock(descriptor, operation | LOCK_NB) != 0) {
    if (errno == EWOULDBLOCK || errno == EACCES) return Locking::kBusy;  // SMB may report EACCES
    if (errno != EINTR) return Locking::kUnsupported;
  }
  return Locking::kAcquired;
}

bool supports_locks(const std::filesystem::path& file) {
  const int descriptor = ::open(file.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (descriptor < 0) return true;
  const Locking found = try_lock(descriptor, LOCK_SH);
  ::close(descriptor);
  return found != Locking::kUnsupported;
}

}  // namespace consim::base
