// What the schema says stands in docs/result-file.md, and in checkpoints.
#include "sim/results/schema.h"

#include <fmt/format.h>

#include <boost/test/unit_test.hpp>
#include <fstream>
#include <iterator>
#include <string>

#include "base/archive.h"
#include "base/check.h"
#include "tests/sim/record/row_equality.h"

namespace consim::results {

BOOST_AUTO_TEST_SUITE(schema)

namespace {

std::string line(std::string_view name, std::string_view units, std::string_view text) {
  return fmt::format("| `{}` | {} | {} |\n", name, units, text);
}

/// docs/result-file.md, with the schema's tables in place of its own.
class Page {
 public:
  Page() {
    std::ifstream stream(CONSIM_SOURCE_DIR "/docs/result-file.md");
    text_ = {std::istreambuf_iterator<char>(stream), {}};
  }
  const std::string& text() const { return text_; }

  template <class Row>
  void put_columns() {
    std::string lines;
    for (const Column<Row>& column : table_of<Row>().columns) {
      std::string what(column.description);
      if (column.presence == Presence::kWithEstimates) what += " (with estimates)";
      lines += line(column.name, column.measure.units, what);
    }
    put(fmt::format("### /{}: {}\n", table_of<Row>().group, table_of<Row>().description),
        "| column | units | |\n", lines);
  }
  void put_datasets(std::string_view group) {
    std::string lines;
    for (const DatasetText& dataset : fixed_datasets())
      if (dataset.group == group) lines += line(dataset.name, dataset.units, dataset.description);
    put(fmt::format("### /{}", group), "| dataset | units | |\n", lines);
  }
  void put_attributes() {
    std::string lines;
    for (const AttributeText& attribute : root_attributes())
      lines += line(attribute.name, attribute.type, attribute.description);
    put("### Attributes of the root\n", "| attribute | type | |\n", lines);
  }

 private:
  void put(const std::string& heading, const std::string& head, const std::string& lines) {
    const std::size_t section = text_.find(heading), table = text_.find(head, section);
    const std::size_t next = text_.find("\n### ", section + 1);
    BOOST_REQUIRE_MESSAGE(section != std::string::npos && table < next,
                          "no table below " << heading);
    const std::size_t begin = text_.find("---|\n", table) + 5;
    text_.replace(begin, text_.find("\n\n", begin) + 1 - begin, lines);
  }

  std::string text_;
};

template <class Row>
void require_saved() {
  std::vector<Row> rows(1), loaded;
  int number = 0;
  for (const Column<Row>& column : table_of<Row>().columns)
    std::visit(
        [&]<class Value>(Value Row::* member) {
          if constexpr (std::is_arithmetic_v<Value>) rows[0].*member = static_cast<Value>(++number);
        },
        column.member);
  base::Saver saver;
  saver(rows);
  const std::string bytes = saver.take();
  base::Loader{bytes}(loaded);
  BOOST_TEST(record::difference(loaded, rows) == "");
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_documentation_has_the_tables_of_the_schema) {
  Page page;
  page.put_columns<StepRow>();
  page.put_columns<StepValueRow>();
  page.put_columns<EvaluationRow>();
  page.put_columns<EvaluationValueRow>();
  page.put_columns<PhaseRow>();
  page.put_columns<NodeRow>();
  page.put_columns<ClientRow>();
  page.put_columns<LayerRow>();
  page.put_columns<NodeEvaluationRow>();
  page.put_columns<EventRow>();
  page.put_columns<LinkRow>();
  page.put_columns<PathRow>();
  page.put_columns<TimelineRow>();
  for (const char* group :
       {"topology", "work", "cluster", "layers", "node_evaluations", "samples", "rounds"})
    page.put_datasets(group);
  page.put_attributes();
  const bool current = page.text() == Page().text();
  const std::string written = CONSIM_BINARY_DIR "/result-file.md";
  if (!current) std::ofstream(written) << page.text();
  BOOST_TEST(current, "docs/result-file.md is out of date; what it should be is in " << written);
}

BOOST_AUTO_TEST_CASE(a_checkpoint_has_every_column_of_its_rows) {
  require_saved<StepRow>();
  require_saved<EvaluationRow>();
}

template <class Row>
std::string first_columns(std::size_t count) {
  std::string names;
  for (const Column<Row>& column : std::span(kColumns<Row>).first(count))
    names += std::string(column.name) + " ";
  return names;
}

// Stored checkpoints have these, by their places: a new column comes behind them.
BOOST_AUTO_TEST_CASE(columns_keep_their_places) {
  BOOST_TEST(first_columns<StepRow>(23) ==
             "step epoch simulated_time learning_rate train_loss consensus_distance "
             "consensus_distance_before_mixing consensus_distance_after_mixing gradient_norm "
             "local_gradient_norm update_norm gossip_rounds bytes_sent target_distance "
             "parameter_norm phase theta max_consensus_distance noise_variance smoothness "
             "critical_distance gradient_variance distance_tests ");
  BOOST_TEST(first_columns<EvaluationRow>(20) ==
             "step epoch simulated_time train_loss train_accuracy test_loss test_accuracy "
             "local_test_accuracy_mean local_test_accuracy_min local_test_accuracy_max "
             "mean_model_gradient_norm generalization_gap test_bleu test_perplexity "
             "test_top5_accuracy local_test_accuracy_before_mixing hessian_eigenvalue "
             "hessian_trace hessian_trace_error bytes_sent ");
}

BOOST_AUTO_TEST_CASE(a_status_is_its_name_and_back) {
  for (int i = 0; i < 5; ++i) {
    const auto status = static_cast<Status>(i);
    BOOST_TEST((parse_status(to_string(status)) == status));
  }
  BOOST_TEST(!parse_status("done").has_value());
  BOOST_TEST(!parse_status("").has_value());
}

BOOST_AUTO_TEST_CASE(a_dataset_that_is_not_in_the_schema_is_noticed) {
  BOOST_TEST(fixed_dataset("work", "flops").units == "1");
  BOOST_CHECK_THROW(fixed_dataset("work", "steps"), base::LogicError);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace consim::results
