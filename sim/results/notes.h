// The notes of a run: the dataset /notes, a text with one note per line. /note_kinds has a line
// "NUMBER KIND KEY" for each note that has a kind or a key, as far as they fit.
//
//   add_notes("ring.h5", {Note("cluster.device has no effect, since …")});
//   read_description("ring.h5").notes;
//
// A note may arise at any time, when HDF5 no longer allows new objects in the file. So the dataset
// has a fixed size and is contiguous, and a note is appended by writing its bytes in place. This
// changes no metadata, needs no disk space and disturbs no reader. A note counts once its line
// ends, so a kill can't leave half of one. When the space is used up, a last note says so.
#pragma once

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/note.h"
#include "sim/results/hdf5_handle.h"

namespace consim::results {

inline constexpr std::size_t kNotesBytes = std::size_t{1} << 16, kNoteKindsBytes = 2048;

/// Returns the notes of the two datasets. `kinds` is absent if the file lacks that one.
std::vector<base::Note> notes_in(std::string_view text, const std::optional<std::string>& kinds);

/// Appends the notes that the open file doesn't have yet, through a descriptor of it that is open
/// for writing. Line breaks become spaces. Throws Hdf5Error.
void append_notes(Hdf5Id file, const std::vector<base::Note>& notes, int descriptor);
/// Appends notes to a result that this version has written and closed. Throws InputError.
void add_notes(const std::filesystem::path& path, const std::vector<base::Note>& notes);

}  // namespace consim::results
