#include "apps/batch/child.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cmath>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <sstream>
#include <vector>

#include "apps/program.h"
#include "base/errors.h"
#include "base/joined.h"

extern char** environ;

namespace consim::apps {

namespace {

constexpr std::chrono::milliseconds kBetweenLines{200};

}  // namespace

double fraction_done(const RunProgress& progress) {
  if (progress.steps <= 0) return 0;
  return static_cast<double>(progress.step) / static_cast<double>(progress.steps);
}

std::optional<RunProgress> parse_progress(const std::string& line) {
  RunProgress progress;
  std::istringstream words(line);
  std::string distance, accuracy;
  if (!(words >> progress.step >> progress.steps >> progress.inherited >>
        progress.branched_seconds >> distance >> accuracy))
    return std::nullopt;
  progress.distance = std::strtod(distance.c_str(), nullptr);
  progress.accuracy = std::strtod(accuracy.c_str(), nullptr);
  return progress;
}

void follow_parent(pid_t parent, int signal) {
  std::signal(SIGPIPE, SIG_IGN);
  prctl(PR_SET_PDEATHSIG, signal);
  if (getppid() != parent) std::raise(signal);
}

void ProgressLines::append(const results::EvaluationRow& row) {
  if (std::isfinite(row.test_accuracy)) progress_.accuracy = row.test_accuracy;
  last_ = {};  // bypass the rate limit: this may be the last row
  report_to_parent();
}

void ProgressLines::append(const results::StepRow& row) {
  if (progress_.step == 0) progress_.inherited = (row.step - 1) / record_every_ * record_every_;
  progress_.step = row.step;
  progress_.distance = row.consensus_distance;
  report_to_parent();
}

void ProgressLines::report_branched(double seconds) {
  progress_.branched_seconds = seconds;
  last_ = {};
  report_to_parent();
}

// The pipe is non-blocking: a line that doesn't fit is dropped.
void ProgressLines::report_to_parent() {
  const auto now = std::chrono::steady_clock::now();
  if (now - last_ < kBetweenLines && progress_.step < progress_.steps) return;
  last_ = now;
  const std::string line = fmt::format(
      "{} {} {} {:.6g} {:.6g} {:.6g}\n", progress_.step, progress_.steps, progress_.inherited,
      progress_.branched_seconds, progress_.distance, progress_.accuracy);
  [[maybe_unused]] const ssize_t ignored = write(STDOUT_FILENO, line.data(), line.size());
}

namespace {

constexpr std::size_t kMaxErrorTextBytes = 4096;
// Other users can read the arguments of a process, but not its environment.
constexpr const char* kSecretsVariable = "CONSIM_SECRETS_OF_RUN";

[[noreturn]] void refuse(const char* what, int error) {
  throw base::InputError(
      base::Problem{.what = fmt::format("cannot {}: {}", what, std::strerror(error)),
                    .allowed = "use fewer --jobs, or check the limits that ulimit -a shows"});
}

struct Pipe {
  int read = -1, write = -1;
  Pipe() {
    std::array<int, 2> ends{};
    if (pipe2(ends.data(), O_CLOEXEC) != 0) refuse("create a pipe", errno);
    read = ends[0];
    write = ends[1];
    fcntl(read, F_SETFL, O_NONBLOCK);
  }
};

/// Owns the file actions and attributes for posix_spawn.
struct Settings {
  posix_spawn_file_actions_t files{};
  posix_spawnattr_t attributes{};
  Settings() {
    posix_spawn_file_actions_init(&files);
    posix_spawnattr_init(&attributes);
  }
  ~Settings() {
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
  }
  Settings(const Settings&) = delete;
  Settings& operator=(const Settings&) = delete;

  /// Gives the child its own process group, and resets SIGTERM even if the batch ignores it.
  void own_signals() {
    sigset_t defaults;
    sigemptyset(&defaults);
    sigaddset(&defaults, SIGTERM);
    posix_spawnattr_setsigdefault(&attributes, &defaults);
    posix_spawnattr_setpgroup(&attributes, 0);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF);
  }
};

std::vector<std::string> words_of(const Launch& launch, const std::vector<std::string>& first) {
  std::vector<std::string> words = {"run",
                                    launch.scenario.string(),
                                    "-o",
                                    launch.output.string(),
                                    launch.overwrite ? "--overwrite" : "--resume",
                                    "--quiet",
                                    "--threads",
                                    std::to_string(launch.threads),
                                    "--device",
                                    launch.device,
                                    "--batch-parent",
                                    std::to_string(getpid())};
  words.insert(words.begin(), first.begin(), first.end());
  if (launch.until < 1) words.push_back(fmt::format("--until={}", launch.until));
  for (const std::size_t phase : launch.keep_phases)
    words.push_back("--keep-phase=" + std::to_string(phase));
  if (!launch.branch_from.empty()) words.push_back("--branch-from=" + launch.branch_from.string());
  return words;
}

// Appends all available data to `text`. At EOF, closes the descriptor and sets it to -1.
void drain(int& descriptor, std::string& text) {
  std::array<char, 4096> buffer{};
  for (;;) {
    const ssize_t got = ::read(descriptor, buffer.data(), buffer.size());
    if (got > 0) {
      text.append(buffer.data(), static_cast<std::size_t>(got));
    } else if (got == 0) {
      close(descriptor);
      descriptor = -1;
      return;
    } else if (errno != EINTR) {
      return;
    }
  }
}

std::vector<char*> pointers_to(std::vector<std::string>& words) {
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  return arguments;
}

// Returns 0, or an error number.
int spawn_run(const Launch& launch, int output, int errors, pid_t& pid) {
  Settings settings;
  settings.own_signals();
  posix_spawn_file_actions_addopen(&settings.files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&settings.files, output, STDOUT_FILENO);
  posix_spawn_file_actions_adddup2(&settings.files, errors, STDERR_FILENO);
  if (launch.held_open >= 0)
    posix_spawn_file_actions_adddup2(&settings.files, launch.held_open, launch.held_open);
  std::vector<std::string> words = words_of(launch, own_program().words);
  return posix_spawn(&pid, own_program().file.c_str(), &settings.files, &settings.attributes,
                     pointers_to(words).data(), environ);
}

// Gives a fork the files and signals that spawn_run() would. Other descriptors are redirected and
// not closed, since objects of the parent still have their numbers.
void detach_from_batch(const Launch& launch, int output, int errors) {
  setpgid(0, 0);
  dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
  dup2(output, STDOUT_FILENO);
  dup2(errors, STDERR_FILENO);
  std::vector<int> inherited;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd"))
    inherited.push_back(std::stoi(entry.path().filename()));
  for (const int one : inherited)
    if (one != launch.held_open && fcntl(one, F_GETFD) == FD_CLOEXEC)
      dup3(STDIN_FILENO, one, O_CLOEXEC);
  for (int number = 1; number < SIGSYS; ++number)
    if (std::signal(number, SIG_DFL) == SIG_IGN && number != SIGTERM) std::signal(number, SIG_IGN);
}

// Returns the child's pid, or −1 if the run must be spawned.
pid_t fork_run(const Launch& launch, int output, int errors) {
  if (!launch.needs_pytorch || own_program().fork_with_pytorch == nullptr) return -1;
  std::vector<std::string> words = words_of(launch, {"consim"});
  sigset_t all, before;  // the child must not run the batch's handlers
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  std::fflush(nullptr);
  const pid_t pid = own_program().fork_with_pytorch();
  if (pid == 0) detach_from_batch(launch, output, errors);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (pid == 0) _exit(run_program(static_cast<int>(words.size()), pointers_to(words).data()));
  return pid;
}

}  // namespace

std::vector<std::string> take_secrets() {
  const char* text = std::getenv(kSecretsVariable);
  std::istringstream lines(text == nullptr ? "" : text);
  unsetenv(kSecretsVariable);
  std::vector<std::string> secrets;
  for (std::string line; std::getline(lines, line);) secrets.push_back(line);
  return secrets;
}

Child::Child(const Launch& launch) : threads_(launch.threads) {
  const Pipe output, errors;
  fcntl(output.write, F_SETFL, O_NONBLOCK);
  // Idle OpenBLAS threads busy-wait. With the default timeout that is 30 % of a short run's CPU
  // time.
  setenv("OPENBLAS_THREAD_TIMEOUT", "4", 0);
  setenv(kSecretsVariable, base::joined(launch.secrets, "\n").c_str(), 1);
  pid_ = fork_run(launch, output.write, errors.write);
  const int error = pid_ > 0 ? 0 : spawn_run(launch, output.write, errors.write, pid_);
  close(output.write);
  close(errors.write);
  output_ = output.read;
  errors_ = errors.read;
  if (error == 0) return;
  close(output_);
  close(errors_);
  refuse("start a run", error);
}

Child::~Child() {
  if (output_ >= 0) close(output_);
  if (errors_ >= 0) close(errors_);
}

void Child::read() {
  if (output_ >= 0) drain(output_, pending_);
  take_lines();
  if (errors_ >= 0) drain(errors_, error_text_);
  if (error_text_.size() > kMaxErrorTextBytes)
    error_text_.erase(0, error_text_.size() - kMaxErrorTextBytes);
}

void Child::take_lines() {
  const std::size_t end = pending_.rfind('\n');
  if (end == std::string::npos) return;
  const std::size_t begin = end == 0 ? std::string::npos : pending_.rfind('\n', end - 1);
  const std::size_t first = begin == std::string::npos ? 0 : begin + 1;
  if (const auto progress = parse_progress(pending_.substr(first, end - first)))
    progress_ = *progress;
  pending_.erase(0, end + 1);
}

void Child::signal(int number) const {
  if (!status_) ::kill(pid_, number);
}

std::optional<int> Child::ended() {
  int status = 0;
  if (status_ || waitpid(pid_, &status, WNOHANG) != pid_) return status_;
  status_ = status;
  end_ = Clock::now();
  read();
  return status_;
}

double Child::seconds() const {
  return std::chrono::duration<double>((status_ ? end_ : Clock::now()) - begin_).count();
}

}  // namespace consim::apps
