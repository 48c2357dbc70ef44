// Loads function tables that shared libraries (plugins) export.
//
//   const void* table = exported_table("libmine.so", {"consim_algorithm", "0.1.0"});
//
// The first member of such a table is a function `std::string consim_version()`, which is used to
// reject libraries built with another version of consim. A library stays loaded until the process
// exits, because the objects it has created need its code.
//
// Errors: InputError if the file can't be opened, lacks the table or has a different version.
#pragma once

#include <filesystem>
#include <string>

namespace consim::base {

struct ExportedTable {
  const char* symbol;
  const char* version;  ///< required consim version
};

const void* exported_table(const std::string& file, const ExportedTable& wanted);

/// Returns the path of the executable or shared library that this function is linked into.
std::filesystem::path own_file();

}  // namespace consim::base
