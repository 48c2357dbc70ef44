#include "sim/results/notes.h"

#include <hdf5.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>

#include "base/errors.h"
#include "sim/results/dataset_reader.h"
#include "sim/results/file_access.h"

namespace consim::results {

std::vector<std::string> notes_in(std::string_view text) {
  std::vector<std::string> notes;
  for (auto end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
    if (end > 0) notes.emplace_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  return notes;
}

void append_notes(Hdf5Id file, const std::vector<std::string>& notes, int descriptor) {
  constexpr std::string_view kFull = "further notes didn't fit into the result file\n";
  const Handle dataset = own(H5Dopen2(file, "notes", H5P_DEFAULT), H5Dclose, "open the notes");
  const haddr_t address = H5Dget_offset(dataset.id());
  std::string text = bytes_at(descriptor, address, kNotesBytes);
  const std::size_t before = text.rfind('\n') + 1;
  text.resize(before);
  for (std::string line : notes) {
    std::ranges::replace_if(line, [](char c) { return c == '\n' || c == '\0'; }, ' ');
    line += '\n';
    const bool is_known = text.starts_with(line) || text.find('\n' + line) != std::string::npos;
    if (line.size() == 1 || is_known || text.ends_with(kFull)) continue;
    text += text.size() + line.size() + kFull.size() <= kNotesBytes ? line : kFull;
  }
  const std::string_view added = std::string_view(text).substr(before);
  if (::pwrite(descriptor, added.data(), added.size(), static_cast<off_t>(address + before)) !=
      std::ssize(added))
    throw Hdf5Error(std::string("cannot store the notes: ") + std::strerror(errno));
}

void add_notes(const std::filesystem::path& path, const std::vector<std::string>& notes) try {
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
