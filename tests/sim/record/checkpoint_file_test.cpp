// A checkpoint is read back whole, or refused with the place of the damage.
#include "sim/record/checkpoint_file.h"

#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "base/errors.h"
#include "base/files.h"
#include "base/hash.h"
#include "tests/sim/record/example_run.h"

namespace data = boost::unit_test::data;
using consim::base::InputError;

namespace consim::record {

BOOST_AUTO_TEST_SUITE(checkpoint_file)

namespace {

struct Example {
  CheckpointTexts texts;
  std::string state;
  bool operator==(const Example&) const = default;
};

const Example kExample = {{{"program", "seventeen bytes.."}, {"", ""}},
                          std::string("\0\1\2\xff", 4)};

void write(const std::filesystem::path& path, const Example& example) {
  NewCheckpoint fresh(path, example.texts);
  fresh.state().bytes(example.state.data(), example.state.size());
  fresh.commit();
}

Example read(const std::filesystem::path& path) {
  const std::optional<Checkpoint> found = read_checkpoint(path);
  base::Loader loader = found->state();
  std::string state(loader.left(), ' ');
  loader.bytes(state.data(), state.size());
  return {found->texts(), state};
}

std::int64_t offset_of_refusal(const std::filesystem::path& path) {
  try {
    read_checkpoint(path);
  } catch (const InputError& error) {
    BOOST_TEST(error.problems().front().file == path.string());
    return error.problems().front().offset;
  }
  return -2;
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_checkpoint_is_read_back) {
  const base::TemporaryFolder folder;
  for (const Example& example : {kExample, Example{}, Example{{{"only", ""}}, ""}}) {
    write(folder.file("c"), example);
    BOOST_TEST((read(folder.file("c")) == example));
  }
  BOOST_TEST(std::distance(std::filesystem::directory_iterator(folder.path()), {}) == 1);
}

BOOST_AUTO_TEST_CASE(a_checkpoint_of_a_megabyte_is_read_back) {
  const base::TemporaryFolder folder;
  base::RandomStream random(1, base::Purpose::kTest);
  std::vector<std::string> pieces;  // smaller and larger than any buffer
  for (const int size : {7, 65'500, 100, 900'001, 3}) {
    std::string& piece = pieces.emplace_back();
    for (int i = 0; i < size; ++i) piece += static_cast<char>(random.below(256));
  }
  NewCheckpoint fresh(folder.file("c"), {});
  fresh.state()(pieces);
  fresh.commit();
  std::vector<std::string> found;
  base::Loader loader = read_checkpoint(folder.file("c"))->state();
  loader(found);
  BOOST_TEST((found == pieces));
  BOOST_TEST(loader.at_end());
}

BOOST_AUTO_TEST_CASE(a_copy_has_the_same_bytes) {
  const base::TemporaryFolder folder;
  write(folder.file("c"), {kExample.texts, std::string(200'001, 'x')});
  copy_checkpoint(*read_checkpoint(folder.file("c")), folder.file("copy"));
  BOOST_TEST((bytes_of(folder.file("copy")) == bytes_of(folder.file("c"))));
}

// Released programs wrote version 4.
BOOST_AUTO_TEST_CASE(an_older_one_is_read_as_what_it_is_and_stays_that_in_a_copy) {
  const base::TemporaryFolder folder;
  for (std::uint32_t version = 4; version <= kCheckpointVersion; ++version) {
    std::int32_t old = 1, added = 2;
    NewCheckpoint fresh(folder.file("c"), {}, version);
    fresh.state()(old);
    if (version >= 5) fresh.state()(added);
    fresh.commit();
    copy_checkpoint(*read_checkpoint(folder.file("c")), folder.file("copy"));
    for (const char* name : {"c", "copy"}) {
      const Checkpoint found = *read_checkpoint(folder.file(name));
      BOOST_TEST(found.version() == version);
      BOOST_TEST((checkpoint_version(folder.file(name)) == version));
      base::Loader loader = found.state();
      std::int32_t loaded = 0, unknown = 7;
      loader(loaded);
      loader.since(5, unknown);
      BOOST_TEST((loader.at_end() && loaded == 1 && unknown == (version >= 5 ? 2 : 7)));
    }
  }
}

BOOST_AUTO_TEST_CASE(one_that_is_not_committed_leaves_nothing_and_the_old_one_as_it_was) {
  const base::TemporaryFolder folder;
  write(folder.file("c"), kExample);
  {
    NewCheckpoint fresh(folder.file("c"), {});
    fresh.state().bytes(kExample.state.data(), 1);
    BOOST_TEST((read(folder.file("c")) == kExample));
  }
  BOOST_TEST((read(folder.file("c")) == kExample));
  BOOST_TEST(std::distance(std::filesystem::directory_iterator(folder.path()), {}) == 1);
}

BOOST_AUTO_TEST_CASE(no_file_is_no_checkpoint) {
  const base::TemporaryFolder folder;
  BOOST_TEST(!read_checkpoint(folder.file("none")).has_value());
  BOOST_TEST(!checkpoint_version(folder.file("none")).has_value());
  BOOST_TEST((checkpoint_path("a/b.h5") == "a/b.h5.checkpoint"));
}

BOOST_AUTO_TEST_CASE(the_checksum_is_hash64_of_all_bytes_before_it) {
  const base::TemporaryFolder folder;
  write(folder.file("c"), kExample);
  const std::string bytes = bytes_of(folder.file("c"));
  base::Hash64 hash;
  hash.add_bytes(bytes.data(), bytes.size() - 8);
  std::uint64_t stored = 0;
  std::memcpy(&stored, bytes.data() + bytes.size() - 8, 8);
  BOOST_TEST(stored == hash.value());
}

BOOST_AUTO_TEST_CASE(a_change_of_any_bit_is_noticed) {
  const base::TemporaryFolder folder;
  write(folder.file("c"), kExample);
  const std::string whole = bytes_of(folder.file("c"));
  for (std::size_t at = 0; at < whole.size(); ++at) {
    for (int bit = 0; bit < 8; ++bit) {
      std::string changed = whole;
      changed[at] = static_cast<char>(changed[at] ^ (1 << bit));
      write_bytes(folder.file("c"), changed);
      BOOST_TEST(offset_of_refusal(folder.file("c")) >= 0, "byte " << at << ", bit " << bit);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_file_cut_off_anywhere_or_too_long_is_refused) {
  const base::TemporaryFolder folder;
  write(folder.file("c"), kExample);
  const std::string whole = bytes_of(folder.file("c"));
  for (std::size_t size = 0; size < whole.size(); ++size) {
    write_bytes(folder.file("c"), whole.substr(0, size));
    BOOST_TEST(offset_of_refusal(folder.file("c")) >= 0, "of " << size << " bytes");
  }
  write_bytes(folder.file("c"), whole + "x");
  BOOST_TEST(offset_of_refusal(folder.file("c")) >= 0);
}

BOOST_AUTO_TEST_CASE(each_kind_of_damage_is_named) {
  const base::TemporaryFolder folder;
  write(folder.file("c"), kExample);
  const std::string whole = bytes_of(folder.file("c"));
  const auto refused = [&](const std::string& bytes, const std::string& text) {
    write_bytes(folder.file("c"), bytes);
    BOOST_CHECK_EXCEPTION(read_checkpoint(folder.file("c")), InputError, [&](const auto& error) {
      BOOST_TEST_INFO(error.what());
      return std::string(error.what()).find(text) != std::string::npos;
    });
  };
  refused("\x89HDF\r\n\x1a\n", "is not a consim checkpoint");
  std::string newer = whole;
  newer[8] = 77;
  refused(newer, "is of format version 77, from a newer consim; this program reads versions 4 to");
  BOOST_TEST((checkpoint_version(folder.file("c")) == 77U));
  std::string older = whole;
  older[8] = 3;
  refused(older, "is of format version 3; this program reads versions 4 to");
  refused(whole.substr(0, 20), "is cut off");
  std::string changed = whole;
  changed[30] ^= 1;
  refused(changed, "the checksum differs");
}

BOOST_AUTO_TEST_CASE(a_place_that_cannot_be_written_is_refused_and_the_old_one_kept) {
  const base::TemporaryFolder folder;
  BOOST_CHECK_THROW(write(folder.file("none/c"), kExample), InputError);
  BOOST_CHECK_THROW(write(folder.path(), kExample), InputError);
  BOOST_CHECK_THROW(read_checkpoint(folder.path()), InputError);
  write(folder.file("c"), kExample);
  // What can't be opened for writing: a folder of the part's name.
  std::filesystem::create_directory(folder.file("c" + base::part_mark()));
  BOOST_CHECK_THROW(write(folder.file("c"), {}), InputError);
  BOOST_TEST((read(folder.file("c")) == kExample));
}

BOOST_AUTO_TEST_CASE(a_text_is_found_by_name) {
  const base::TemporaryFolder folder;
  write(folder.file("c"), kExample);
  const Checkpoint checkpoint = *read_checkpoint(folder.file("c"));
  BOOST_TEST(checkpoint.text("program") == "seventeen bytes..");
  BOOST_CHECK_THROW(checkpoint.text("missing"), InputError);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace consim::record
