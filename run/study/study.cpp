#include "run/study/study.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "base/c_locale.h"
#include "base/errors.h"
#include "base/files.h"
#include "run/answers/answer_files.h"
#include "run/inputs/stored_run.h"
#include "run/study/presentation.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/stored.h"
#include "scenarios/schema/secrets.h"
#include "sim/results/reader.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

constexpr const char *kSweepFile = "study-sweep.toml", *kBaseFile = "study-base.toml",
                     *kRecommendedFile = "recommended.toml", *kAnswerFile = "study.json",
                     *kFigureFile = "study.svg", *kConfirmationFolder = "confirmation";
constexpr Author kStudy{"study", "study"};
constexpr std::size_t kMaxFileBytes = std::size_t{1} << 26;

// A stored arm that clips each node's gradient isn't DDP, so it stays beside the new one.
void avoid_former_ddp(StudyDesign& design, const fs::path& folder) {
  const fs::path first =
      folder / fmt::format("{},seed={}.h5", design.ddp_arm, design.baseline.seed);
  if (design.baseline.optimizer.clip_norm == 0 || !fs::exists(first)) return;
  base::AllProblems ignored;  // the sweep reports an unreadable file
  ignored.of([&] {
    const std::string text =
        results::read_result(first, results::Contents::kWithoutEvents).scenario;
    if (scenarios::stored_scenario(text, first.string()).optimizer.clip_after_average == false)
      design.ddp_arm += "-clipped";
  });
}

fs::path first_result(const fs::path& folder, const scenarios::Scenario& scenario) {
  return folder / fmt::format("all-reduce,seed={}.h5", scenario.seed);
}

// A model's size is known once a run has built it. Until then, it counts as 0.
base::Bytes recorded_size(const fs::path& result) try {
  return {results::read_result(result, results::Contents::kWithoutEvents).work.message_bytes};
} catch (const base::InputError&) {
  return {};  // the sweep reports an unreadable file
}

// Returns the subject with the defaults that the study in this folder began with.
StudySubject as_begun(StudySubject subject, const fs::path& folder) {
  const fs::path first = first_result(folder, subject.scenario);
  if (!fs::exists(first)) return subject;
  const std::int64_t version = results::read_summary(first).attributes.numerics_version;
  subject.scenario = as_resumed(with_former_defaults(subject.scenario, version), {first});
  return subject;
}

StudyDesign design_for(const StudySubject& subject, const StudyOptions& options) {
  try {
    return design_study(subject, options);
  } catch (const base::InputError& error) {
    std::vector<base::Problem> problems = error.problems();
    for (base::Problem& problem : problems)
      if (problem.file.empty() && value_of(subject.scenario, problem.key) != scenarios::kNotGiven)
        problem.file = subject.file;
    throw base::InputError(std::move(problems));
  }
}

}  // namespace

Study::Study(const StudySubject& subject, const StudyOptions& options, fs::path folder)
    : file_(subject.file),
      folder_(std::move(folder)),
      design_(design_for(options.keeps_outdated ? as_begun(subject, folder_) : subject, options)) {
  for (const char* name : {kSweepFile, kBaseFile, kRecommendedFile, kAnswerFile, kFigureFile})
    require_own(folder_ / name, kStudy, file_);
  require_own(folder_ / kConfirmationFolder / kSweepFile, kStudy, file_);
  add_ddp_arm(design_, recorded_size(first_result(folder_, design_.baseline)));
  avoid_former_ddp(design_, folder_);
  sweep_.file = folder_ / kSweepFile;
  sweep_.directory = folder_;
  sweep_.is_retimed = true;
  sweep_.document = derived_document(study_sweep(design_, kBaseFile), file_);
  sweep_.base = derived_document(few_keys(design_.baseline), file_);
}

// The study replaces the scenario's algorithm by those of its phases, and has an arm for buckets.
bool Study::has_caused(const base::Note& note) const {
  return note.kind == base::NoteKind::kTimes ||
         (answer_ && note.kind == base::NoteKind::kOtherResults) || note.key == "algorithm" ||
         (note.kind == base::NoteKind::kUnusedByMethod && note.key == "cluster.network.bucket");
}

void Study::write_sweep() const {
  if (!answer_) {
    for (const char* name : {kAnswerFile, kFigureFile, kRecommendedFile})
      remove_file(folder_ / name);
    write_own(folder_ / kBaseFile, kStudy,
              print_document(few_keys(without_secrets(design_.baseline))));
  }
  write_own(sweep_.file, kStudy, print_document(*sweep_.document->root.get<description::Table>()));
}

bool Study::advance() {
  if (!answer_ && add_ddp_arm(design_, recorded_size(first_result(folder_, design_.baseline)))) {
    sweep_.document = derived_document(study_sweep(design_, kBaseFile), file_);
    return true;
  }
  std::vector<fs::path> results;
  for (const scenarios::SweepPoint& point : scenarios::load_sweep(sweep_))
    results.emplace_back(*point.scenario.output.path);
  if (answer_)
    confirm(*answer_, design_, results);
  else
    answer_ = answer_study(design_, results);
  if (answer_->confirmation || !gossips(answer_->schedule)) {
    write_answer();
    return false;
  }
  sweep_.directory = folder_ / kConfirmationFolder;
  sweep_.file = sweep_.directory / kSweepFile;
  sweep_.document =
      derived_document(confirmation_sweep(design_, answer_->schedule, answer_->is_ddp_usable,
                                          fmt::format("../{}", kBaseFile)),
                       file_);
  return true;
}

// The JSON file is last, so the others are there if it is.
void Study::write_answer() const {
  if (!answer_->schedule.empty())
    write_own(folder_ / kRecommendedFile, kStudy,
              recommendation(summary_of(*answer_, design_), scheduled(design_, answer_->schedule)));
  if (const std::optional<analysis::Chart> figure = figure_of(*answer_))
    write_own(folder_ / kFigureFile, kStudy, draw(*figure));
  write_own(folder_ / kAnswerFile, kStudy, json());
}

std::string Study::json() const { return json_of(*answer_, design_); }

std::string Study::text() const {
  return answer_text(summary_of(*answer_, design_), table_of(*answer_),
                     caveats_of(*answer_, design_));
}

std::optional<analysis::ReportStudy> stored_answer(const fs::path& folder) {
  if (!fs::is_regular_file(folder / kAnswerFile) || !fs::exists(folder / kSweepFile))
    return std::nullopt;
  analysis::ReportStudy study;
  try {
    const base::CLocale neutral;
    const auto stored =
        nlohmann::ordered_json::parse(base::read_text_file(folder / kAnswerFile, kMaxFileBytes));
    for (const char* key : {"summary", "caveats"})
      for (const auto& sentence : stored.at(key))
        study.sentences.push_back(sentence.get<std::string>());
    stored.at("table").get_to(study.table);
  } catch (const nlohmann::ordered_json::exception&) {
    base::refuse_file((folder / kAnswerFile).string(), "isn't the answer of a study",
                      "remove it, and repeat consim study");
  }
  if (fs::exists(folder / kFigureFile))
    study.figure = base::read_text_file(folder / kFigureFile, kMaxFileBytes);
  return study;
}

}  // namespace consim::run
