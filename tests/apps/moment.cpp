// Makes a moment certain that a test could else only hope for: LD_PRELOADed into the program, it
// raises a signal at one call of a function.
//
//   CONSIM_MOMENT="rename after 1 KILL"      the program is killed right after its first rename()
//   CONSIM_MOMENT="rename after 2 TERM"      it is asked to stop
//   CONSIM_MOMENT="flock before 2 STOP"      it stops before its second flock(), until SIGCONT
#include <dlfcn.h>
#include <sys/types.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <sstream>
#include <string>

namespace {

struct Moment {
  std::string function, place, signal;
  int call = 0;
};

Moment read_moment() {
  const char* text = std::getenv("CONSIM_MOMENT");
  std::istringstream words(text == nullptr ? "" : text);
  Moment moment;
  words >> moment.function >> moment.place >> moment.call >> moment.signal;
  return moment;
}

int number_of(const std::string& signal) {
  if (signal == "KILL") return SIGKILL;
  if (signal == "TERM") return SIGTERM;
  if (signal == "HUP") return SIGHUP;
  return SIGSTOP;
}

template <class Function, class... Arguments>
auto pass_on(Function* function, const char* name, Arguments... arguments) {
  static const Moment moment = read_moment();
  static std::atomic<int> calls = 0;
  const bool now = moment.function == name && ++calls == moment.call;
  if (now && moment.place == "before") std::raise(number_of(moment.signal));
  const auto result = function(arguments...);
  if (now && moment.place == "after") std::raise(number_of(moment.signal));
  return result;
}

template <class Function>
Function* next(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

// Python loads an extension's libraries privately, so RTLD_NEXT doesn't find them.
template <class Function>
Function* next_for(void* caller, const char* name) {
  if (Function* const found = next<Function>(name)) return found;
  Dl_info extension{};
  dladdr(caller, &extension);
  void* const handle = dlopen(extension.dli_fname, RTLD_LAZY | RTLD_NOLOAD);
  return reinterpret_cast<Function*>(dlsym(handle, name));
}

}  // namespace

extern "C" {

int rename(const char* from, const char* to) {
  static auto* const real = next<int(const char*, const char*)>("rename");
  return pass_on(real, "rename", from, to);
}

int flock(int descriptor, int operation) {
  static auto* const real = next<int(int, int)>("flock");
  return pass_on(real, "flock", descriptor, operation);
}

int fsync(int descriptor) {
  static auto* const real = next<int(int)>("fsync");
  return pass_on(real, "fsync", descriptor);
}

int unlink(const char* path) noexcept {
  static auto* const real = next<int(const char*)>("unlink");
  return pass_on(real, "unlink", path);
}

int remove(const char* path) noexcept {
  static auto* const real = next<int(const char*)>("remove");
  return pass_on(real, "remove", path);
}

ssize_t pwrite(int descriptor, const void* bytes, std::size_t size, off_t offset) {
  static auto* const real = next<ssize_t(int, const void*, std::size_t, off_t)>("pwrite");
  return pass_on(real, "pwrite", descriptor, bytes, size, offset);
}

// HDF5's identifiers are 64 bits wide.
int H5Fclose(std::int64_t file) {
  auto* const real = next_for<int(std::int64_t)>(__builtin_return_address(0), "H5Fclose");
  return pass_on(real, "H5Fclose", file);
}
}
