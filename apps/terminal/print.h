// All output goes through these functions, which escape control characters so that text from a file
// cannot control the terminal (base/printable.h).
//
//   print_text(describe(summary));            // for people
//   print_json(to_json(summary));             // for scripts
//   print_note("consim: no checkpoint to resume from: the run starts over");
#pragma once

#include <cstdio>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace consim::apps {

/// Missing and non-finite values are written as null.
using Json = nlohmann::ordered_json;

/// Prints whole lines. The caller must escape any embedded names that could contain a newline.
void print_text(std::string_view lines, std::FILE* to = stdout);

/// Prints one line to stdout.
void print_line(std::string_view line);

using NamedLines = std::vector<std::pair<std::string, std::string>>;
/// Prints each name and its text to stdout, in two columns.
void print_columns(const NamedLines& lines);

/// Prints an object to stdout in ASCII: other characters as \u039e, invalid UTF-8 as \ufffd.
void print_json(const Json& object);

/// Prints one line to stderr. Write errors are ignored.
void print_note(std::string_view line);

/// Prints a note to stderr on its own line, prefixed with "consim: ".
void print_one_note(const std::string& note);
/// Does so for each note.
void print_notes(const std::vector<std::string>& notes);

/// Warns that a live run may look killed, because the file system doesn't support locks.
void note_missing_locks();

}  // namespace consim::apps
