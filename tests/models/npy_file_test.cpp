// NumPy's arrays with every byte changed, and headers that NumPy doesn't write. Values as NumPy
// writes them are read in tests/apps/test_own_data.py.
#include "models/files/npy_file.h"

#include <archive.h>
#include <archive_entry.h>

#include <boost/test/unit_test.hpp>
#include <cstring>

#include "base/errors.h"
#include "base/files.h"

using namespace consim;
using models::NpyArray;

BOOST_AUTO_TEST_SUITE(npy_file)

namespace {

std::string npy(const std::string& header, const std::string& values) {
  std::string text = "\x93NUMPY\x01";
  text += '\0';
  text += static_cast<char>(header.size() % 256);
  text += static_cast<char>(header.size() / 256);
  return text + header + values;
}

std::string header(const std::string& type, const std::string& shape) {
  return "{'descr': '" + type + "', 'fortran_order': False, 'shape': (" + shape + "), }\n";
}

const std::vector<std::int64_t> kValues = {3, -1, 4, 1, 5, 9, 2, 6};

std::string eight_values() {
  std::string bytes(kValues.size() * 8, '\0');
  std::memcpy(bytes.data(), kValues.data(), bytes.size());
  return npy(header("<i8", "2, 4"), bytes);
}

void write_zip(const std::string& file, const std::string& content, const char* compression) {
  archive* writer = archive_write_new();
  archive_write_set_format_zip(writer);
  BOOST_REQUIRE(archive_write_set_options(writer, compression) == ARCHIVE_OK);
  BOOST_REQUIRE(archive_write_open_filename(writer, file.c_str()) == ARCHIVE_OK);
  archive_entry* entry = archive_entry_new();
  archive_entry_set_pathname(entry, "labels.npy");
  archive_entry_set_size(entry, static_cast<la_int64_t>(content.size()));
  archive_entry_set_filetype(entry, AE_IFREG);
  archive_write_header(writer, entry);
  archive_write_data(writer, content.data(), content.size());
  archive_entry_free(entry);
  archive_write_close(writer);
  archive_write_free(writer);
}

std::string problem_of(const base::TemporaryFolder& folder, const std::string& content) {
  folder.write("x.npy", content);
  try {
    NpyArray(folder.path(), "x").integers();
  } catch (const base::InputError& error) {
    return error.problems().at(0).what;
  }
  return "";
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_flipped_bit_of_an_archive_is_an_error_or_harmless) {
  const base::TemporaryFolder folder;
  for (const char* compression : {"zip:compression=store", "zip:compression=deflate"}) {
    write_zip(folder.file("a.npz"), eight_values(), compression);
    const std::string right = base::read_text_file(folder.file("a.npz"), 1 << 20);
    int refused = 0;
    for (std::size_t at = 0; at < right.size(); ++at) {
      std::string broken = right;
      broken[at] = static_cast<char>(broken[at] ^ (1 << (at % 8)));
      folder.write("a.npz", broken);
      const models::ZipArchive archive{.name = folder.file("a.npz")};
      try {
        NpyArray array(archive, "labels");
        BOOST_TEST((array.integers() == kValues),
                   "byte " << at);  // times and the like may change
      } catch (const base::InputError&) {
        ++refused;
      }
    }
    BOOST_TEST(refused > 100);
  }
}

BOOST_AUTO_TEST_CASE(every_shorter_file_is_refused) {
  const base::TemporaryFolder folder;
  const std::string right = eight_values();
  BOOST_TEST(problem_of(folder, right) == "");
  for (std::size_t size = 0; size < right.size(); ++size)
    BOOST_TEST(problem_of(folder, right.substr(0, size)) != "", size << " bytes");
  BOOST_TEST(problem_of(folder, right + "a") == "has extra data after the array");
}

// The largest and the smallest float of 16 bits, the smallest normal one, 1/3 rounded; IEEE 754.
BOOST_AUTO_TEST_CASE(floats_of_16_bits_are_exact) {
  const base::TemporaryFolder folder;
  folder.write("x.npy", npy(header(">f2", "5,"), {"\x7b\xff\x00\x01\x04\x00\x35\x55\x80\x00", 10}));
  const models::Floats expected = {65504, 0x1p-24F, 0x1p-14F, 0x1.554p-2F, -0.0F};
  BOOST_TEST((NpyArray(folder.path(), "x").floats() == expected));
  folder.write("x.npy", npy(header("<f2", "1,"), {"\x00\x7c", 2}));
  BOOST_CHECK_THROW(NpyArray(folder.path(), "x").floats(), base::InputError);  // infinite
}

BOOST_AUTO_TEST_CASE(impossible_headers_are_refused) {
  const base::TemporaryFolder folder;
  const std::string values(64, '\0');
  const auto problem = [&](const std::string& text) {
    return problem_of(folder, npy(text, values));
  };
  BOOST_TEST(problem("").ends_with("has values of type "));
  BOOST_TEST(problem(header("<c8", "8,")).ends_with("has values of type c8"));
  BOOST_TEST(problem(header("<U8", "2,")).ends_with("has strings"));
  BOOST_TEST(problem(header("<i8", "-8,")).ends_with("has an invalid shape"));
  BOOST_TEST(problem(header("<i8", "99999999999999999999,")).ends_with("has an invalid shape"));
  BOOST_TEST(problem(header("<i8", "8000000000, 8000000000")).ends_with("this machine's memory"));
  BOOST_TEST(problem(header("<i8", "100000, 1000")) == "is truncated");  // no memory is taken
}

BOOST_AUTO_TEST_SUITE_END()
