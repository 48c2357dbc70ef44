#include "run/notes/note_sink.h"

#include <algorithm>

#include "base/errors.h"
#include "sim/results/notes.h"

namespace consim::run {

void NoteSink::add(const std::string& note) {
  if (note.empty() || std::ranges::count(notes_, note) > 0) return;
  notes_.push_back(note);
  mention(note);
  store();
}

void NoteSink::add_all(const std::vector<std::string>& notes) {
  for (const std::string& note : notes) add(note);
}

void NoteSink::mention(const std::string& remark) {
  if (remark.empty() || std::ranges::count(reported_, remark) > 0) return;
  reported_.push_back(remark);
  if (report_) report_(remark);
}

const std::vector<std::string>& NoteSink::for_writer() {
  stored_ = notes_.size();
  return notes_;
}

void NoteSink::use_result(const std::filesystem::path& result) {
  result_ = result;
  store();
}

void NoteSink::store() try {
  if (!result_.empty() && stored_ < notes_.size()) results::add_notes(result_, for_writer());
} catch (const base::InputError& error) {
  mention(std::string("some notes aren't stored: ") + error.what());
}

std::shared_ptr<NoteSink> sink_of(const RunOptions& options) {
  return options.notes ? options.notes : std::make_shared<NoteSink>(options.note);
}

}  // namespace consim::run
