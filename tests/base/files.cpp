
#include <boost/test/unit_test.hpp>
#include <fstream>
#include <iterator>

#include "base/errors.h"
#include "base/files.h"

namespace consim::base {
BOOST_AUTO_TEST_SUITE(files)
namespace {

namespace fs = std::filesystem;

std::string problem(const std::filesystem::path& file, std::size_t most_bytes) {
  try {
    read_text_file(file, most_bytes);
  } catch (const InputError& error) {
    return error.what();
  }
  return "";
}

BOOST_AUTO_TEST_CASE(a_file_is_read_whole_up_to_its_bound) {
  const base::TemporaryFolder folder;
  std::string text(3 << 20, 'x');
  text[5] = '\0';
  text.back() = '\r';
  const auto file = folder.write("large", text);
  BOOST_TEST((read_text_file(file, text.size()) == text));
  BOOST_TEST(problem(file, text.size() - 1) ==
             file.string() + ": is larger than the limit of 3145727 B");
  BOOST_TEST(problem(file, 2 << 20) == file.string() + ": is larger than the limit of 2 MiB");
  BOOST_TEST(read_text_file(folder.write("empty", ""), 1).empty());
}

BOOST_AUTO_TEST_CASE(what_is_no_file_is_told_and_devices_are_bounded) {
  const base::TemporaryFolder folder;
  BOOST_TEST(problem(folder.path(), 10) == folder.path().string() + ": is a directory, not a file");
  const std::string missing = (folder.path() / "missing").string();
  BOOST_TEST(problem(missing, 10) == missing + ": can't be read: No such file or directory");
  BOOST_TEST(problem("/dev/zero", 10) == "/dev/zero: is larger than the limit of 10 B");
}

// Folders for a while.

BOOST_AUTO_TEST_CASE(each_is_another_one_and_goes_with_all_that_is_in_it) {
  std::filesystem::path first_path, second_path;
  {
    const TemporaryFolder first, second;
    first_path = first.path();
    second_path = second.path();
    BOOST_TEST(first_path != second_path);
    const std::vector<std::uint8_t> bytes = {0, 255, 10};
    const auto file = first.write("a", bytes);
    BOOST_TEST(file == first.file("a"));
    std::ifstream stream(file, std::ios::binary);
    const std::string read(std::istreambuf_iterator<char>(stream), {});
    BOOST_TEST(read == std::string("\0\xff\n", 3));
    std::filesystem::create_directory(first.file("inner"));
    second.write("b", "text");
    BOOST_TEST(std::filesystem::file_size(second.file("b")) == 4u);
    BOOST_CHECK_THROW(second.write("no/folder", "text"), std::filesystem::filesystem_error);
  }
  BOOST_TEST(!std::filesystem::exists(first_path));
  BOOST_TEST(!std::filesystem::exists(second_path));
}

// A file is replaced whole or not at all, and nothing of somebody else is touched.

std::string text_of(const fs::path& path) {
  std::ifstream stream(path);
  return {std::istreambuf_iterator<char>(stream), {}};
}

std::ptrdiff_t files_in(const TemporaryFolder& folder) {
  return std::distance(fs::directory_iterator(folder.path()), {});
}

BOOST_AUTO_TEST_CASE(the_old_file_stays_until_the_new_one_takes_its_name) {
  const TemporaryFolder folder;
  const fs::path target = folder.write("a.h5", "old");
  {
    const PartFile dropped(target);
    std::ofstream(dropped.path()) << "new";
    BOOST_TEST(text_of(target) == "old");
  }
  BOOST_TEST(files_in(folder) == 1);
  PartFile part(target);
  std::ofstream(part.path()) << "new";
  part.commit();
  BOOST_TEST(text_of(target) == "new");
  BOOST_TEST(files_in(folder) == 1);
}

BOOST_AUTO_TEST_CASE(a_file_or_link_of_the_parts_name_is_left_alone) {
  const TemporaryFolder folder;
  const fs::path target = folder.file("a.h5");
  fs::create_symlink(folder.write("precious", "precious"), target.string() + part_mark());
  BOOST_CHECK_THROW(PartFile{target}, InputError);
  BOOST_TEST(text_of(folder.file("precious")) == "precious");
}

BOOST_AUTO_TEST_CASE(parts_of_a_dead_process_are_found_by_its_mark) {
  const TemporaryFolder folder;
  const std::string mark = ".part-0123456789abcdef";
  for (const char* name : {"a.h5", "a.h5.checkpoint", "b.h5"}) folder.write(name + mark, "");
  folder.write("a.h5.part-fedcba9876543210", "");
  remove_parts(folder.file("a.h5"), mark);
  BOOST_TEST(files_in(folder) == 2);
  BOOST_TEST(fs::exists(folder.file("b.h5" + mark)));
}

BOOST_AUTO_TEST_CASE(a_mark_has_one_form) {
  BOOST_TEST(is_part_mark(part_mark()));
  for (const char* other : {"", ".part-", ".part-0123456789ABCDEF", ".part-0123456789abcde",
                            ".part-0123456789abcdef0", "xpart-0123456789abcdef"})
    BOOST_TEST(!is_part_mark(other), other);
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::base
