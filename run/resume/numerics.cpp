#include "run/resume/numerics.h"

#include <fmt/format.h>
#include <gnu/libc-version.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <set>

#include "base/errors.h"
#include "base/joined.h"
#include "run/resume/numerics_text.h"
#include "sim/results/file_access.h"

// Present only if BLAS is OpenBLAS.
extern "C" __attribute__((weak)) char* openblas_get_corename(void);

namespace consim::run {

namespace {

constexpr std::string_view kVersion = "calculations ";
constexpr std::string_view kListOfChanges = "run consim list numerics to see what changed";

struct Change {
  std::int64_t version;   ///< first numerics version with this change
  std::string_view what;  ///< description of the change
};
constexpr std::array kChanges = {
    Change{2, "steps and messages take different simulated times"},
    Change{3,
           "some algorithms follow their publications more closely, and keep their state across "
           "phases"},
    Change{4, "evaluations use a subset of long texts"},
    Change{5, "training, metrics and timing of Python models follow PyTorch more closely"},
    Change{6,
           "omniscient attacks, FedAvg's traffic, Shatter's consensus distance and the columns of "
           "fabric files are corrected"},
    Change{7, "with a quorum, offline nodes receive averages in order"},
    Change{8, "each node keeps all state of a custom model, and its optimizer gets that model"},
    Change{9,
           "launched scripts find the scenario's GPU on every host, and their consensus distance "
           "covers the parameters that training reads"},
    Change{10, "modeled compute times and the times of NCCL's collectives are more accurate"},
    Change{11, "the fastest all-reduce may be the pipelined ring, or hierarchical across regions"},
    Change{12, "batch-norm statistics are recomputed on augmented images"},
    Change{13,
           "collectives retransmit lost messages, the fastest all-reduce may be NCCL's or the "
           "butterfly, a script's collectives follow its backend, and four GPUs have measured "
           "efficiencies"},
    Change{14,
           "declarations and PyTorch's categories decide which state of a custom model is averaged "
           "or follows its client"},
    Change{15,
           "in launched scripts, PyTorch's own code finds the simulated GPUs, and compiled code is "
           "fused"},
    Change{16,
           "synchronous messages wait for their receivers, sends pay the costs of their library, "
           "overhead applies to each message, matrix products overlap their memory time, and a "
           "model's on_round_end runs between the update and the message"},
    Change{
        17,
        "a run's last step ends its round, limits on samples take a random subset, bytes count "
        "when they leave, NCCL's messages take ports in the order of sending, sparse averages are "
        "gathered, all algorithms but FedAvg get the initial model at no cost, DDP has PyTorch's "
        "buckets, gloo runs two collectives at once and sends notices, each batch costs its own "
        "time, and Byzantine nodes don't forge the initial model"},
};
static_assert(kChanges.back().version == base::kNumericsVersion, "each version needs a row");

// The C library and LibTorch select their kernels by instruction set.
std::string_view instructions() {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("avx512f")) return "AVX-512";
  if (__builtin_cpu_supports("avx2")) return "AVX2";
#endif
  return "no AVX2";
}

// OpenBLAS selects its kernels by CPU model.
std::string blas() {
  return openblas_get_corename ? fmt::format("OpenBLAS for {}", openblas_get_corename())
                               : "another BLAS";
}

// Returns the numerics versions of all builds that computed part of the run. Up to 0.2.0, a build
// that resumed a run named a lower version than its own if later ones hadn't changed that run.
std::set<std::int64_t> versions_of(const results::RootAttributes& attributes) {
  std::set<std::int64_t> versions = {attributes.numerics_version};
  const NumericsText later(attributes.continued_by);
  for (const std::int64_t version : later.versions)
    versions.insert(std::max(version, attributes.numerics_version));
  return versions;
}

}  // namespace

NumericsText::NumericsText(std::string_view text)
    : networks(text.substr(std::min(text.find("networks: "), text.size()))),
      is_from_python(networks.starts_with("networks: PyTorch")) {
  for (std::size_t at = text.find(kVersion); at != std::string_view::npos;
       at = text.find(kVersion, at + 1))
    std::from_chars(text.data() + at + kVersion.size(), text.data() + text.size(),
                    versions.emplace_back(2));
}

std::map<std::int64_t, std::string_view> numerics_changes() {
  std::map<std::int64_t, std::string_view> texts;
  for (const Change& change : kChanges) texts[change.version] = change.what;
  return texts;
}

std::string numerics(const Assembly& parts) {
  std::string text = fmt::format("{}{}, GCC {}, glibc {}, {}, {}", kVersion, base::kNumericsVersion,
                                 __GNUC__, gnu_get_libc_version(), instructions(), blas());
  if (!parts.machine.learner) return text;
  const sim::Library library = parts.machine.learner->library();
  if (library.numerics.empty()) return text;
  const std::string device = parts.machine.learner->device();
  return fmt::format("{}, networks: {} on {}", text, library.numerics,
                     device.substr(0, device.find(':')));
}

std::string difference(std::string_view before, std::string_view now) {
  const std::int64_t old = NumericsText(before).version(), version = NumericsText(now).version();
  if (version == old) return "may round differently";
  return fmt::format("may compute different results: its numerics version is {}, not {} ({})",
                     version, old, kListOfChanges);
}

std::string calculations_of(const results::RootAttributes& attributes) {
  return fmt::format("version {}", base::joined(versions_of(attributes), " and "));
}

std::string mixed_numerics(const std::vector<const results::ResultSummary*>& results) {
  std::map<std::string, std::vector<const results::ResultSummary*>> groups;
  std::set<std::int64_t> all;
  for (const results::ResultSummary* result : results) {
    const std::set<std::int64_t> versions = versions_of(result->attributes);
    groups[calculations_of(result->attributes)].push_back(result);
    all.insert(versions.begin(), versions.end());
  }
  if (all.size() < 2) return {};
  std::vector<std::string> names;
  for (const auto& [versions, members] : groups)
    names.push_back(fmt::format("{} of {}, such as {}", members.size(), versions,
                                members.front()->path.string()));
  return fmt::format("these results come from different numerics versions: {}; {}",
                     base::joined(names, "; "), kListOfChanges);
}

std::string mixed_numerics_in(const std::vector<std::filesystem::path>& files) {
  std::vector<results::ResultSummary> summaries;
  base::AllProblems ignored;
  for (const std::filesystem::path& file : files)
    ignored.of([&] {
      if (!results::writer_lives(file)) summaries.push_back(results::read_summary(file));
    });
  std::vector<const results::ResultSummary*> all;
  for (const results::ResultSummary& one : summaries) all.push_back(&one);
  return mixed_numerics(all);
}

}  // namespace consim::run
