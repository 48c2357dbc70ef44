// Files that aren't whole results are refused with the reason, and never read as something else.
#include "sim/results/reader.h"

#include <hdf5.h>

#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <functional>
#include <iterator>

#include "base/errors.h"
#include "sim/results/hdf5_handle.h"
#include "sim/results/schema.h"
#include "tests/sim/record/example_run.h"
#include "tests/sim/record/row_equality.h"

namespace data = boost::unit_test::data;
using consim::base::InputError;
using consim::base::TemporaryFolder;
using consim::record::write_bytes;
using consim::record::write_example;

namespace consim::results {

BOOST_AUTO_TEST_SUITE(reader)

namespace {

std::string refusal(const std::filesystem::path& path) {
  try {
    read_result(path);
    return "";
  } catch (const InputError& error) {
    return error.what();
  }
}

void require_refusal(const std::filesystem::path& path, const std::string& reason) {
  const std::string text = refusal(path);
  BOOST_TEST(text.find(reason) != std::string::npos, text << " instead of " << reason);
  BOOST_TEST(text.find(path.filename().string()) != std::string::npos, text);
}

/// Changes a finished example by HDF5's own functions.
void change(const std::filesystem::path& path, const std::function<void(hid_t)>& edit) {
  std::filesystem::remove(path);
  write_example(path, 20);
  const Handle file = own(H5Fopen(path.c_str(), H5F_ACC_RDWR, H5P_DEFAULT), H5Fclose, "open");
  edit(file.id());
}

void remove_link(hid_t file, const char* name) { H5Ldelete(file, name, H5P_DEFAULT); }

}  // namespace

BOOST_AUTO_TEST_CASE(what_is_no_hdf5_file_is_refused) {
  const base::TemporaryFolder folder;
  require_refusal(folder.file("none.h5"), "no such file");
  require_refusal(folder.path(), "is not a regular file");
  require_refusal("/dev/zero", "is not a regular file");
  write_bytes(folder.file("empty.h5"), "");
  require_refusal(folder.file("empty.h5"), "isn't an HDF5 file");
  write_bytes(folder.file("text.h5"), std::string(5000, 'x'));
  require_refusal(folder.file("text.h5"), "isn't an HDF5 file");
  write_bytes(folder.file("start.h5"), "\x89HDF\r\n\x1a\n");
  require_refusal(folder.file("start.h5"), "can't be opened as HDF5");
}

BOOST_AUTO_TEST_CASE(other_hdf5_files_are_refused_in_one_sentence) {
  const base::TemporaryFolder folder;
  {
    const Handle file =
        own(H5Fcreate(folder.file("foreign.h5").c_str(), H5F_ACC_TRUNC, H5P_DEFAULT, H5P_DEFAULT),
            H5Fclose, "create");
  }
  const std::string text = refusal(folder.file("foreign.h5"));
  BOOST_TEST(text ==
             folder.file("foreign.h5").string() + ": is an HDF5 file, but not a consim result");
}

BOOST_AUTO_TEST_CASE(a_newer_format_is_refused) {
  const base::TemporaryFolder folder;
  change(folder.file("a.h5"), [](hid_t file) {
    const Handle version = own(H5Aopen(file, "format_version", H5P_DEFAULT), H5Aclose, "open");
    const std::int64_t two = 2;
    H5Awrite(version.id(), H5T_NATIVE_INT64, &two);
  });
  require_refusal(
      folder.file("a.h5"),
      "format_version: is 2: a newer consim wrote the file; this version reads format 1");
}

BOOST_DATA_TEST_CASE(a_missing_part_is_named,
                     data::make({"steps", "steps/theta", "steps/step", "evaluations/test_loss",
                                 "phases", "nodes", "scenario", "topology", "topology/weight",
                                 "work", "work/flops"}),
                     name) {
  const base::TemporaryFolder folder;
  change(folder.file("a.h5"), [&](hid_t file) { remove_link(file, name); });
  require_refusal(folder.file("a.h5"), std::string("a.h5: ") + name + ": ");
  require_refusal(folder.file("a.h5"), std::string("/") + name + " is missing");
  // Nothing can't be read.
  require_refusal(folder.file("a.h5"),
                  "; the file isn't damaged: consim 0.1.0 (abc) wrote it like this, or it was "
                  "changed since");
}

BOOST_AUTO_TEST_CASE(all_that_is_missing_is_told_at_once) {
  const base::TemporaryFolder folder;
  change(folder.file("a.h5"), [](hid_t file) {
    remove_link(file, "steps/theta");
    remove_link(file, "nodes");
    H5Adelete(file, "host");
  });
  const std::string text = refusal(folder.file("a.h5"));
  for (const char* part : {"steps/theta: ", "nodes: ", "host: "}) {
    BOOST_TEST(text.find(part) != std::string::npos, text);
  }
}

BOOST_AUTO_TEST_CASE(columns_of_another_type_or_shape_are_refused) {
  const base::TemporaryFolder folder;
  for (const char* replaced : {"steps/theta", "steps/step", "work/flops", "topology/edges"}) {
    change(folder.file("a.h5"), [&](hid_t file) {
      remove_link(file, replaced);
      H5Lcreate_hard(file, "scenario", file, replaced, H5P_DEFAULT, H5P_DEFAULT);
    });
    require_refusal(folder.file("a.h5"), std::string(replaced) + ": ");
  }
  change(folder.file("a.h5"), [](hid_t file) {
    remove_link(file, "steps/step");
    H5Lcreate_hard(file, "steps/epoch", file, "steps/step", H5P_DEFAULT, H5P_DEFAULT);
  });
  require_refusal(folder.file("a.h5"), "steps/step: doesn't hold integers");
}

BOOST_AUTO_TEST_CASE(files_of_earlier_programs_lack_what_was_added) {
  const base::TemporaryFolder folder;
  std::filesystem::remove(folder.file("a.h5"));
  write_example(folder.file("a.h5"), 220);
  const ResultFile whole = read_result(folder.file("a.h5"));
  {
    const Handle file =
        own(H5Fopen(folder.file("a.h5").c_str(), H5F_ACC_RDWR, H5P_DEFAULT), H5Fclose, "open");
    for (const char* added : {"layers", "node_evaluations", "evaluations/generalization_gap",
                              "evaluations/mean_model_gradient_norm", "evaluations/checksum"})
      remove_link(file.id(), added);
  }
  const ResultFile old = read_result(folder.file("a.h5"));
  BOOST_TEST((old.layers.empty() && old.layer_rows.empty() && old.node_evaluations.empty()));
  std::vector<EvaluationRow> expected = whole.evaluations;
  BOOST_TEST(expected.size() == 2u);
  for (EvaluationRow& row : expected) row.generalization_gap = row.mean_model_gradient_norm = kNone;
  BOOST_TEST(record::difference(old.evaluations, expected) == "");
  BOOST_TEST(record::difference(old.steps, whole.steps) == "");
}

BOOST_AUTO_TEST_CASE(an_added_column_of_vectors_that_is_absent_is_nan_for_each_node) {
  const base::TemporaryFolder folder;
  write_example(folder.file("a.h5"), 120);
  std::vector<NodeEvaluationRow> expected = read_result(folder.file("a.h5")).node_evaluations;
  BOOST_TEST(expected.size() == 1u);
  expected.front().local_test_accuracy_before_mixing.assign(5, kNone);
  {
    const Handle file =
        own(H5Fopen(folder.file("a.h5").c_str(), H5F_ACC_RDWR, H5P_DEFAULT), H5Fclose, "open");
    remove_link(file.id(), "node_evaluations/local_test_accuracy_before_mixing");
    remove_link(file.id(), "node_evaluations/checksum");
  }
  BOOST_TEST(record::difference(read_result(folder.file("a.h5")).node_evaluations, expected) == "");
}

// Its checksums count the column that it has added: here one that every row has as kNotCounted.
BOOST_AUTO_TEST_CASE(what_a_later_program_has_added_is_ignored) {
  const base::TemporaryFolder folder;
  change(folder.file("a.h5"), [](hid_t file) {
    create_attribute(file, {"colour", std::string("green")});
    H5Lmove(file, "steps/distance_tests", file, "steps/later", H5P_DEFAULT, H5P_DEFAULT);
    own(H5Gcreate2(file, "steps/more", H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT), H5Gclose, "create");
  });
  std::vector<StepRow> expected;
  for (std::int64_t step = 0; step < 20; ++step) expected.push_back(record::example_step(step));
  BOOST_TEST(record::difference(read_result(folder.file("a.h5")).steps, expected) == "");
}

BOOST_AUTO_TEST_CASE(attributes_that_were_added_may_be_absent) {
  const base::TemporaryFolder folder;
  const auto without = [&](std::initializer_list<const char*> names) {
    change(folder.file("a.h5"), [&](hid_t file) {
      for (const char* name : names) H5Adelete(file, name);
    });
    return read_summary(folder.file("a.h5")).attributes;
  };
  const RootAttributes whole = without({});
  RootAttributes expected = whole;
  expected.numerics_version = 2;
  BOOST_TEST((without({"numerics_version", "program_numerics", "continued_by"}) == expected));
  // Programs that stored no device computed otherwise.
  expected.numerics_version = 1;
  expected.device = "";
  BOOST_TEST(
      (without({"numerics_version", "program_numerics", "continued_by", "device"}) == expected));
  expected.numerics_version = whole.numerics_version;
  BOOST_TEST((without({"device", "unreached_step", "unreached_target"}) == expected));
}

BOOST_AUTO_TEST_CASE(a_metric_is_found_in_its_stored_spelling_unless_that_is_ambiguous) {
  BOOST_TEST(find_metric({"acc", "val_loss"}, "val/loss").value() == 1U);
  BOOST_TEST(find_metric({"val_loss", "val/loss"}, "val/loss").value() == 1U);
  BOOST_TEST(!find_metric({"val/loss", "val.loss"}, "val_loss").has_value());
  BOOST_TEST(!find_metric({"val.loss"}, "val/loss").has_value());
}

BOOST_AUTO_TEST_CASE(a_second_dimension_has_the_extent_of_its_scale) {
  const base::TemporaryFolder folder;
  change(folder.file("a.h5"), [](hid_t file) {
    remove_link(file, "layers/layer");
    H5Lcreate_hard(file, "node_evaluations/node", file, "layers/layer", H5P_DEFAULT, H5P_DEFAULT);
  });
  require_refusal(folder.file("a.h5"),
                  "layers/consensus_distance: doesn't have the extent of layers/layer");
  change(folder.file("a.h5"), [](hid_t file) {
    remove_link(file, "layers/consensus_distance");
    H5Lcreate_hard(file, "layers/step", file, "layers/consensus_distance", H5P_DEFAULT,
                   H5P_DEFAULT);
  });
  require_refusal(folder.file("a.h5"), "layers/consensus_distance: isn't a column");
}

BOOST_AUTO_TEST_CASE(an_extent_without_values_is_refused) {
  const base::TemporaryFolder folder;
  change(folder.file("a.h5"), [](hid_t file) {
    for (const Column<StepRow>& column : table_of<StepRow>().columns) {
      const std::string name = "steps/" + std::string(column.name);
      const Handle dataset = own(H5Dopen2(file, name.c_str(), H5P_DEFAULT), H5Dclose, "open");
      const hsize_t rows = hsize_t{1} << 58;
      H5Dset_extent(dataset.id(), &rows);
    }
  });
  require_refusal(folder.file("a.h5"), "is cut off");
}

// So long that steps, events and layers come in two pieces each.
BOOST_AUTO_TEST_CASE(the_pieces_of_a_long_result_are_its_rows) {
  constexpr std::int64_t kSteps = 80'000;
  const base::TemporaryFolder folder;
  const std::filesystem::path path = folder.file("long.h5");
  write_example(path, kSteps);
  ResultFile joined;
  int pieces = 0;
  read_in_pieces(path, [&](const ResultFile& piece) {
    ++pieces;
    const auto add = [&](auto rows) {
      std::ranges::copy(piece.*rows, std::back_inserter(joined.*rows));
    };
    for_each_table(add);
    add(&ResultFile::events);
  });
  BOOST_TEST(pieces == 7 + 3);
  std::vector<StepRow> steps;
  for (std::int64_t step = 0; step < kSteps; ++step) steps.push_back(record::example_step(step));
  BOOST_TEST(record::difference(joined.steps, steps) == "");
  const ResultFile whole = read_result(path);
  BOOST_TEST(record::difference(joined.events, whole.events) == "");
  for_each_table(
      [&](auto rows) { BOOST_TEST(record::difference(joined.*rows, whole.*rows) == ""); });
}

BOOST_AUTO_TEST_CASE(a_changed_row_of_a_later_piece_is_named) {
  const base::TemporaryFolder folder;
  write_example(folder.file("long.h5"), 80'000);
  {
    const Handle file =
        own(H5Fopen(folder.file("long.h5").c_str(), H5F_ACC_RDWR, H5P_DEFAULT), H5Fclose, "open");
    const Handle column = own(H5Dopen2(file.id(), "steps/theta", H5P_DEFAULT), H5Dclose, "open");
    const Handle all = own(H5Dget_space(column.id()), H5Sclose, "read");
    const Handle one = own(H5Screate(H5S_SCALAR), H5Sclose, "create");
    const hsize_t row = 70'000;
    const double changed = 12345;
    H5Sselect_elements(all.id(), H5S_SELECT_SET, 1, &row);
    H5Dwrite(column.id(), H5T_NATIVE_DOUBLE, one.id(), all.id(), H5P_DEFAULT, &changed);
  }
  require_refusal(folder.file("long.h5"), "steps/checksum: row 70000 was changed");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace consim::results
