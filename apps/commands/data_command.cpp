#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>
#include <thread>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "apps/terminal/terminal.h"
#include "base/description/tagged.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/quantity.h"
#include "models/dataset.h"
#include "models/download.h"

namespace consim::apps {
namespace {

namespace fs = std::filesystem;
using models::Published;
using models::PublishedFile;

/// A public dataset.
struct Set {
  std::string name;
  models::DatasetConfig config;
  Published published;

  bool is_built_in() const { return published.files.empty() && published.by_hand.empty(); }
};

std::vector<Set> published_sets() {
  std::vector<Set> sets;
  const auto all = description::all_parts<models::DatasetConfig>("dataset", "");
  for (const auto& option : all.options())
    for (const std::string& name : option.names) {
      const models::DatasetConfig config = *option.match(name);
      std::visit(
          [&](const auto& set) {
            if constexpr (requires { set.published(); })
              sets.push_back({name, config, set.published()});
          },
          config);
    }
  return sets;
}

Set find_set(const std::string& name) {
  const std::vector<Set> sets = published_sets();
  const auto found = std::ranges::find(sets, name, &Set::name);
  if (found != sets.end()) return *found;
  std::vector<std::string> names;
  for (const Set& set : sets) names.push_back(set.name);
  reject_option(name, "no such dataset", fmt::format("expected {}", base::joined(names, ", ")),
                base::nearest(name, names));
}

std::int64_t size_of(const Published& set) {
  std::int64_t bytes = 0;
  for (const PublishedFile& file : set.files) bytes += file.bytes;
  return bytes;
}

// Returns the folder or archive that runs would read, if it exists.
std::optional<fs::path> place_of(const Set& set) {
  if (set.is_built_in()) return std::nullopt;
  fs::path place = *models::data_place(set.config);
  const auto is_there = [&](const std::string& name) {
    return models::is_file(place / name) || models::is_file(place / (name + ".gz"));
  };
  if (models::is_file(place) || std::ranges::any_of(set.published.unpacked, is_there)) return place;
  return std::nullopt;
}

void list_set(const Set& set) {
  const std::optional<fs::path> place = place_of(set);
  std::string size = base::bytes_text(size_of(set.published));
  std::string where = place ? place->string() : "not found";
  if (set.is_built_in())
    size = "built in", where = "needs no files";
  else if (set.published.files.empty())
    size = "manual";
  print_line(fmt::format("{:<14} {:>9}  {}", set.name, size, where));
}

// Returns whether all published files exist. Throws if one has the right size but a wrong checksum.
bool is_as_published(const Set& set, const fs::path& place) {
  const fs::path folder = models::is_file(place) ? place.parent_path() : place;
  base::AllProblems problems;
  bool all = !set.published.files.empty();
  for (const PublishedFile& file : set.published.files) {
    const fs::path path = folder / file.name;
    std::error_code absent;
    const bool same_size = fs::file_size(path, absent) == static_cast<std::uintmax_t>(file.bytes);
    all = all && !absent && same_size;
    if (absent || !same_size) continue;
    const std::string found = models::md5_of(path.string());
    if (found != file.md5)
      problems.add(
          {.file = path.string(),
           .what = "is damaged: its MD5 checksum is " + found,
           .allowed = "expected " + file.md5 + "; consim data fetch " + set.name + " replaces it"});
  }
  problems.throw_if_any();
  return all;
}

void print_sample_counts(const Set& set, const std::string& where) {
  const models::Dataset data = models::load(set.config);
  print_line(fmt::format("{:<14} {} training and {} test samples{}", set.name, data.train.size(),
                         data.test.size(), where));
}

void check_set(const Set& set) {
  if (set.is_built_in()) return print_sample_counts(set, ", built in");
  const std::optional<fs::path> place = place_of(set);
  if (!place)
    throw base::InputError(
        {.key = set.name,
         .what = "the dataset was not found",
         .allowed = set.published.files.empty()
                        ? fmt::format("download it from {}, which {}", set.published.address,
                                      set.published.by_hand)
                        : "download it with consim data fetch " + set.name});
  const bool published = is_as_published(set, *place);
  print_sample_counts(
      set, " in " + place->string() +
               (published ? "; checksums match"
                          : "; unpacked or repacked files, which have no published checksums"));
}

int check_sets(const std::vector<std::string>& names) {
  std::vector<Set> sets;
  for (const std::string& name : names) sets.push_back(find_set(name));
  if (names.empty())
    std::ranges::copy_if(published_sets(), std::back_inserter(sets),
                         [](const Set& set) { return place_of(set).has_value(); });
  base::AllProblems problems;
  for (const Set& set : sets) problems.of([&] { check_set(set); });
  problems.throw_if_any();
  if (sets.empty())
    print_note("consim: no dataset was found; consim data fetch NAME downloads one");
  return kDone;
}

struct FetchOptions {
  std::string name, folder, address;
};

fs::path folder_for(const FetchOptions& options) {
  if (!options.folder.empty()) return options.folder;
  if (const auto chosen = models::chosen_data_place()) return *chosen;
  if (const auto user = models::user_data_place()) return *user;
  throw base::InputError(
      {.key = "--output-dir",
       .what = "is not given, and neither $CONSIM_DATA nor $HOME is set",
       .allowed = "choose a folder for the data, and set $CONSIM_DATA to that folder"});
}

// Returns the system-wide copy of a dataset, which makes a download unnecessary, unless the user
// chose a folder.
std::optional<fs::path> place_in_system(const Set& set, const FetchOptions& options) {
  if (!options.folder.empty() || models::chosen_data_place()) return std::nullopt;
  std::optional<fs::path> place = place_of(set);
  if (place && !place->string().starts_with(models::DataFiles::kSystemPlace)) place.reset();
  return place;
}

int fetch_set(const FetchOptions& options) {
  const Set set = find_set(options.name);
  const Published& published = set.published;
  if (set.is_built_in()) {
    print_line(set.name + " is built in: it needs no files");
    return kDone;
  }
  if (published.files.empty())
    throw base::InputError(
        {.key = set.name,
         .what = "can't be downloaded automatically, since it " + published.by_hand,
         .allowed = "download it from " + published.address});
  if (const auto place = place_in_system(set, options)) {
    print_line(fmt::format("{} is already present", place->string()));
    return kDone;
  }
  const fs::path folder = folder_for(options) / published.folder;
  const bool on_terminal = ::isatty(STDERR_FILENO) != 0;
  LiveText live;
  for (const PublishedFile& file : published.files) {
    const fs::path path = folder / file.name;
    if (models::is_file(path) && models::md5_of(path.string()) == file.md5) {
      print_line(fmt::format("{} is already present", path.string()));
      continue;
    }
    const auto progress = [&](std::int64_t bytes) {
      if (on_terminal)
        live.draw({fitted(
            {{fmt::format("{:3} % of {}", 100 * bytes / file.bytes, base::bytes_text(file.bytes)),
              0},
             {"  " + file.name, 1}},
            room().columns)});
    };
    const auto wait = [&](std::chrono::seconds delay, const std::string& cause) {
      live.clear();
      print_note(fmt::format("consim: {}: {}; retrying in {} s", file.name, cause, delay.count()));
      std::this_thread::sleep_for(delay);
    };
    std::string from = options.address.empty() ? published.address : options.address;
    if (!from.ends_with('/')) from += '/';
    models::download({from + file.name, path.string(), file.bytes, file.md5, progress, wait});
    live.clear();
    print_line(fmt::format("{}  {}", path.string(), base::bytes_text(file.bytes)));
  }
  return kDone;
}

}  // namespace

Command data_command(CLI::App& program) {
  CLI::App* app = program.add_subcommand("data", "List, check or download datasets");
  app->require_subcommand(1);
  CLI::App* list = app->add_subcommand("list", "List the datasets and their locations");
  CLI::App* check = app->add_subcommand("check", "Load datasets and verify their checksums");
  CLI::App* fetch = app->add_subcommand("fetch", "Download a dataset, resuming a partial download");
  const auto names = std::make_shared<std::vector<std::string>>();
  const auto options = std::make_shared<FetchOptions>();
  check->add_option("names", *names, "dataset names (default: all that are present)");
  fetch->add_option("name", options->name, "dataset name")->required();
  fetch->add_option("--output-dir", options->folder,
                    "folder to download to (default: $CONSIM_DATA or ~/.local/share/consim, where "
                    "runs look for data)");
  fetch->add_option("--address", options->address,
                    "base URL of a mirror that has the same file names");
  app->footer("Example:\n  consim data fetch cifar10");
  list->footer("Example:\n  consim data list");
  check->footer("Example:\n  consim data check cifar10");
  fetch->footer("Example:\n  consim data fetch cifar10");
  return {app, [=] {
            if (list->parsed()) {
              for (const Set& set : published_sets()) list_set(set);
              return int{kDone};
            }
            return check->parsed() ? check_sets(*names) : fetch_set(*options);
          }};
}

}  // namespace consim::apps
