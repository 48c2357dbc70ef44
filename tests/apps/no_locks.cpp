// A file system without locks: LD_PRELOADed, it makes flock() and the locks of fcntl() fail with
// the error number in CONSIM_LOCK_ERROR.
#include <dlfcn.h>
#include <linux/fcntl.h>  // the constants, without declarations of the functions

#include <cerrno>
#include <cstdarg>
#include <cstdlib>
#include <initializer_list>

namespace {

int fail() {
  const char* number = std::getenv("CONSIM_LOCK_ERROR");
  errno = number == nullptr ? ENOSYS : std::atoi(number);
  return -1;
}

}  // namespace

extern "C" {

int fail_flock(int, int) __asm__("flock");  // the header has a struct of this name
int fail_flock(int, int) { return fail(); }

int fcntl(int descriptor, int command, ...) {
  static auto* const real = reinterpret_cast<int (*)(int, int, ...)>(dlsym(RTLD_NEXT, "fcntl"));
  for (const int locking : {F_GETLK, F_SETLK, F_SETLKW, F_OFD_GETLK, F_OFD_SETLK, F_OFD_SETLKW})
    if (command == locking) return fail();
  std::va_list arguments;
  va_start(arguments, command);
  void* const argument = va_arg(arguments, void*);
  va_end(arguments);
  return real(descriptor, command, argument);
}
}
