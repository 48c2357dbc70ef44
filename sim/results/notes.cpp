#include "sim/results/notes.h"

#include <fmt/format.h>
#include <hdf5.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <sstream>

#include "base/errors.h"
#include "sim/results/dataset_reader.h"
#include "sim/results/file_access.h"

namespace consim::results {

namespace {

// Files of consim 0.2 have no /note_kinds, but the wording of their notes is fixed.
void add_former_kind(base::Note& note) {
  using enum base::NoteKind;
  for (const base::Note& former : std::initializer_list<base::Note>{
           {"the asynchronous algorithm is starved", kTimes, "starved"},
           {"the asynchronous nodes mix stale models", kTimes, "stale"},
           {"NCCL's times were checked", kTimes},
           {"the butterfly all-reduce", kTimes},
           {"checked against measurements", kTimes},
           {"timing-only run", kUntrained},
           {"since the run builds no model", kUntrained},
           {"since no gradient is clipped", kUntrained},
           {"since no function has read it", kUnusedByMethod},
           {"bucket has no effect, since the algorithm", kUnusedByMethod, "cluster.network.bucket"},
           {"algorithm has no effect, since", kCaveat, "algorithm"}})
    if (note.text.contains(former.text)) note = {note.text, former.kind, former.key};
}

// The complete lines of a dataset, to which more can be appended in place.
struct StoredLines {
  StoredLines(Hdf5Id file, const char* name, std::size_t bytes, int descriptor)
      : address(H5Dget_offset(own(H5Dopen2(file, name, H5P_DEFAULT), H5Dclose, "open notes").id())),
        text(bytes_at(descriptor, address, bytes)),
        stored(text.rfind('\n') + 1) {
    text.resize(stored);
  }
  void store(int descriptor) const {
    const std::string_view added = std::string_view(text).substr(stored);
    if (::pwrite(descriptor, added.data(), added.size(), static_cast<off_t>(address + stored)) !=
        std::ssize(added))
      throw Hdf5Error(std::string("cannot store the notes: ") + std::strerror(errno));
  }

  haddr_t address;
  std::string text;
  std::size_t stored;  // bytes of `text` that the file has
};

}  // namespace

std::vector<base::Note> notes_in(std::string_view text, const std::optional<std::string>& kinds) {
  std::vector<base::Note> notes;
  for (auto end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
    if (end > 0) notes.emplace_back(std::string(text.substr(0, end)));
    text.remove_prefix(end + 1);
  }
  if (!kinds) std::ranges::for_each(notes, add_former_kind);
  std::istringstream lines(kinds.value_or(""));
  unsigned char kind = 0;
  std::string key;
  for (std::size_t i = 0; std::getline((lines >> i >> kind).ignore(), key) && i < notes.size();)
    notes[i] = {notes[i].text, base::NoteKind{kind}, key};
  return notes;
}

void append_notes(Hdf5Id file, const std::vector<base::Note>& notes, int descriptor) {
  constexpr std::string_view kFull = "further notes didn't fit into the result file\n";
  StoredLines texts(file, "notes", kNotesBytes, descriptor);
  StoredLines kinds(file, "note_kinds", kNoteKindsBytes, descriptor);
  std::string& text = texts.text;
  for (auto [line, kind, key] : notes) {
    std::ranges::replace_if(line, [](char c) { return c == '\n' || c == '\0'; }, ' ');
    line += '\n';
    const bool is_known = text.starts_with(line) || text.find('\n' + line) != std::string::npos;
    if (line.size() == 1 || is_known || text.ends_with(kFull)) continue;
    const bool fits = text.size() + line.size() + kFull.size() <= kNotesBytes;
    const std::string entry =
        fmt::format("{} {} {}\n", std::ranges::count(text, '\n'), static_cast<char>(kind), key);
    const bool is_plain = kind == base::NoteKind::kCaveat && key.empty();
    if (fits && !is_plain && kinds.text.size() + entry.size() <= kNoteKindsBytes)
      kinds.text += entry;
    text += fits ? line : kFull;
  }
  kinds.store(descriptor);  // first, so that a note never lacks its kind
  texts.store(descriptor);
}

void add_notes(const std::filesystem::path& path, const std::vector<base::Note>& notes) try {
  if (notes.empty()) return;
  const QuietErrors quiet;
  const OpenFile open = open_for_reading(path);
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> writable(std::fopen(path.c_str(), "r+e"),
                                                                 std::fclose);
  if (!writable) throw Hdf5Error(std::string("cannot store the notes: ") + std::strerror(errno));
  append_notes(open.file.id(), notes, fileno(writable.get()));
} catch (const Hdf5Error& error) {
  base::refuse_file(path, error.what());
}

}  // namespace consim::results
