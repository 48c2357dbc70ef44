#include "run/notes/note_sink.h"

#include <algorithm>

#include "base/errors.h"
#include "sim/results/notes.h"

namespace consim::run {

void NoteSink::add(const base::Note& note) {
  if (note.text.empty() || std::ranges::count(notes_, note.text, &base::Note::text) > 0) return;
  notes_.push_back(note);
  mention(note);
  store();
}

void NoteSink::mention(const base::Note& remark) {
  if (remark.text.empty() || std::ranges::count(reported_, remark.text, &base::Note::text) > 0)
    return;
  reported_.push_back(remark);
  if (report_) report_(remark.text);
}

const std::vector<base::Note>& NoteSink::for_writer() {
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
