// Recognizes well-known kinds of files by their first bytes, so that an error can say what a file
// is instead of where a parser stumbled.
//
//   try {
//     return parse(file);
//   } catch (const InputError&) {
//     refuse_known_file(file, "a CSV table");  // a.csv: is a PDF document; expected a CSV table
//     throw;
//   }
#pragma once

#include <string>
#include <string_view>

namespace consim::base {

/// Groups of file kinds, combined with |. A reader leaves out those that it can read itself.
struct FileKinds {
  static constexpr unsigned kNumpy = 1;      ///< .npy
  static constexpr unsigned kGzip = 2;       ///< .gz
  static constexpr unsigned kZip = 4;        ///< .zip and .npz
  static constexpr unsigned kDocument = 8;   ///< spreadsheets, and files of MATLAB and PyTorch
  static constexpr unsigned kBinary = 16;    ///< other binary formats
  static constexpr unsigned kGraph = 32;     ///< JSON objects, and graph formats without a reader
  static constexpr unsigned kMarkup = 64;    ///< other text formats
  static constexpr unsigned kStandIn = 128;  ///< left by a failed download: HTML, Git LFS pointers
  static constexpr unsigned kAll = ~0U;
};

/// Throws an InputError about `file` if `content` begins with the signature of one of `kinds`.
/// `expected` is a noun phrase, such as "a CSV table".
void refuse_signature(std::string_view content, const std::string& file, std::string_view expected,
                      unsigned kinds);

/// Does the same for a regular file, also after leading whitespace, comments and XML declarations.
/// A valid file may resemble a signature, so call it after reading has failed, or with few `kinds`.
void refuse_known_file(const std::string& file, std::string_view expected,
                       unsigned kinds = FileKinds::kAll);

/// Calls refuse_known_file and locates the problem at byte 0. Without a location, `consim validate`
/// would take it for a dataset that isn't installed, which is no error.
void refuse_known_data_file(const std::string& file, std::string_view expected,
                            unsigned kinds = FileKinds::kAll);

}  // namespace consim::base
