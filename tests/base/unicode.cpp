// The expected values are those of the Unicode Character Database and of UTF-16's definition.
#include <boost/test/unit_test.hpp>
#include <string>

#include "base/errors.h"
#include "base/files.h"
#include "base/names.h"
#include "base/printable.h"
#include "base/text_table.h"

namespace consim::base {
BOOST_AUTO_TEST_SUITE(unicode)
namespace {

// Returns the text of a file with these bytes, or the error without the file's path.
std::string decoded(const std::string& bytes) {
  const TemporaryFolder folder;
  const auto file = folder.write("table.csv", bytes);
  try {
    return read_table_file(file, 1000);
  } catch (const InputError& error) {
    return std::string(error.what()).substr(file.string().size());
  }
}

BOOST_AUTO_TEST_CASE(names_ignore_letter_case_and_normalization_in_all_scripts) {
  BOOST_TEST(folded_name("ZÜRICH") == folded_name("Zu\u0308rich"));
  BOOST_TEST(folded_name("Gießen") == folded_name("GIESSEN"));
  BOOST_TEST(folded_name("\uc11c\uc6b8") == folded_name("\u1109\u1165\u110b\u116e\u11af"));
  BOOST_TEST(folded_name("\u1c97") == folded_name("\u10d7"));  // Georgian
  BOOST_TEST(folded_name("Zürich") != folded_name("Zurich"));
  BOOST_TEST(folded_name("").empty());
}

BOOST_AUTO_TEST_CASE(a_combining_mark_takes_no_column) {
  BOOST_TEST(columns("Zu\u0308rich") == 6u);
  BOOST_TEST(first_columns("Zu\u0308rich", 2) == "Zu\u0308");
}

BOOST_AUTO_TEST_CASE(utf16_is_read_in_both_byte_orders) {
  using namespace std::string_literals;
  BOOST_TEST(decoded("\xff\xfe\xb5\0s\0\x3d\xd8\x00\xde"s) == "µs\U0001f600");
  BOOST_TEST(decoded("\xfe\xff\0\xb5\0s\xd8\x3d\xde\x00"s) == "µs\U0001f600");
  BOOST_TEST(decoded("\xff\xfe\x3d\xd8s\0"s).starts_with(": begins like UTF-16, but isn't"));
}

BOOST_AUTO_TEST_CASE(another_encoding_is_an_error_with_its_place) {
  BOOST_TEST(decoded("from,to\nBern,Z\xfcrich\n").starts_with(":2:7: isn't UTF-8"));
  BOOST_TEST(decoded("from,to\nBern,Zürich\n") == "from,to\nBern,Zürich\n");
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::base
