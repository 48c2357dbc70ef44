// The reference page and the example files are what the program reads.
#include <fmt/format.h>
#include <algorithm>

#include <boost/test/unit_test.hpp>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "base/description/fields.h"
#include "base/description/report.h"
#include "scenarios/loading/key_docs.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/scenario_schema.h"
#include "sim/cluster/nodes/profiles.h"
#include "tests/scenarios/loading.h"

namespace consim::scenarios {
BOOST_AUTO_TEST_SUITE(reference)
namespace {

using namespace description;

std::string capitalized(std::string text) {
  if (!text.empty() && text[0] >= 'a' && text[0] <= 'z')
    text[0] = static_cast<char>(text[0] - 'a' + 'A');
  return text;
}

void add_rows(const std::vector<KeyDoc>& docs, const std::string& prefix, std::string& text) {
  for (const KeyDoc& doc : docs) {
    if (doc.section && prefix.empty()) continue;  // it gets its own heading
    const std::string condition =
        doc.condition.empty() ? "" : fmt::format(" *({})*", doc.condition);
    text += fmt::format("| `{}{}`{} | {} | {} | {} |\n", prefix, doc.name, condition, doc.allowed,
                        doc.default_text, doc.doc);
    // A section inside an inline table, such as `fabric.graph`, reuses another section's keys.
    if (!doc.section) add_rows(doc.inner, prefix + doc.name + ".", text);
  }
}

void add_table(const std::vector<KeyDoc>& docs, std::string& text) {
  text += "| key | value | default | meaning |\n|---|---|---|---|\n";
  add_rows(docs, "", text);
}

void add_sections(const std::vector<KeyDoc>& docs, const std::string& prefix, std::string& text) {
  for (const KeyDoc& doc : docs) {
    if (!doc.section) continue;
    const std::string condition = doc.condition.empty() ? "" : fmt::format(" ({})", doc.condition);
    const std::string required = doc.default_text == "required" ? " Required." : "";
    const std::string name = fmt::format("[{}{}]", prefix, doc.name);
    const std::string header = doc.repeated ? fmt::format("[{}]", name) : name;
    text +=
        fmt::format("\n### `{}`{}\n\n{}.{}\n\n", header, condition, capitalized(doc.doc), required);
    add_table(doc.inner, text);
    add_sections(doc.inner, prefix + doc.name + ".", text);
  }
}

// Returns the generated part of docs/scenario.md, which follows the introduction.
std::string scenario_reference() {
  std::string text = "## Keys of a scenario\n\n### Top level\n\n";
  const std::vector<KeyDoc> docs = scenario_format().inner;
  add_table(docs, text);
  add_sections(docs, "", text);
  text += "\n## Keys of a device profile\n\n";
  add_table(table(sim::Device::keys()).inner, text);
  text += "\n## Keys of a link profile\n\n";
  add_table(table(sim::LinkProfile::keys()).inner, text);
  return text;
}

BOOST_AUTO_TEST_CASE(the_page_ends_with_the_reference_made_from_the_schema) {
  std::ifstream stream(CONSIM_SOURCE_DIR "/docs/scenario.md");
  const std::string page{std::istreambuf_iterator<char>(stream), {}};
  const std::string reference = scenario_reference();
  const std::size_t start = page.find(reference.substr(0, reference.find('\n') + 1));
  const bool current = start != std::string::npos && page.substr(start) == reference;
  const std::string written = CONSIM_BINARY_DIR "/scenario.md";
  if (!current) std::ofstream(written) << page.substr(0, start) << reference;
  BOOST_TEST(current, "docs/scenario.md is out of date; what it should be is in " << written);
}

BOOST_AUTO_TEST_CASE(every_key_is_explained) {
  BOOST_TEST(scenario_reference().find("|  |\n") == std::string::npos);
  BOOST_TEST(scenario_reference().find("``") == std::string::npos);
}

BOOST_AUTO_TEST_CASE(every_example_is_a_scenario) {
  int examples = 0;
  for (const auto& entry : std::filesystem::directory_iterator(CONSIM_SOURCE_DIR "/scenarios")) {
    if (entry.path().extension() != ".toml") continue;
    BOOST_TEST_CONTEXT(entry.path()) {
      const Scenario scenario = load_scenario(entry.path());
      BOOST_TEST(scenario.name == entry.path().stem());
      BOOST_TEST((parse_scenario(to_toml(scenario), {}) == scenario));
    }
    ++examples;
  }
  BOOST_TEST(examples >= 4);
}

// Which keys are sound, and reports of many problems.

using Parts = std::vector<std::string>;

std::string joined(const Parts& parts) {
  std::string key;
  for (const std::string& part : parts) key += (key.empty() ? "" : ".") + part;
  return key;
}

// One begins with all parts of the other.
bool is_in(const Parts& one, const Parts& other) {
  const auto [a, b] = std::ranges::mismatch(one, other);
  return a == one.end() || b == other.end();
}

BOOST_AUTO_TEST_CASE(a_key_is_sound_if_no_problem_is_in_it_or_around_it) {
  const std::vector<Parts> keys = {{"run"},        {"run", "steps"},      {"run", "steps", "0"},
                                   {"run-length"}, {"run", "steps-more"}, {"phase", "1"},
                                   {"phase"},      {"phase", "10"},       {"phase", "10", "until"}};
  for (std::size_t wrong = 0; wrong < std::size_t{1} << keys.size(); ++wrong) {
    Report report({"f.toml"});
    for (std::size_t i = 0; i < keys.size(); ++i)
      if ((wrong >> i & 1) != 0) report.add({}, {.key = joined(keys[i])});
    for (const Parts& key : keys) {
      bool sound = true;
      for (std::size_t i = 0; i < keys.size(); ++i)
        if ((wrong >> i & 1) != 0 && is_in(keys[i], key)) sound = false;
      BOOST_TEST(report.sound(joined(key)) == sound, joined(key) << ", " << wrong);
    }
  }
}

// To compare each line with all others would take a minute.
BOOST_AUTO_TEST_CASE(each_wrong_line_of_the_largest_files_is_told) {
  constexpr std::ptrdiff_t kLines = 70'000;
  std::string keys, phases;
  for (std::ptrdiff_t i = 0; i < kLines; ++i) {
    keys += "key" + std::to_string(i) + " = 1\n";
    phases += "[[phase]]\n";
  }
  const std::string in_topology =
      problems_in("[workload]\ndataset = 'quadratic'\n[topology]\nfamily = 'ring'\nn = 4\n" + keys);
  const std::string of_phases = problems_in(kMinimal + phases);
  BOOST_TEST(std::ranges::count(in_topology, '\n') + 1 == kLines);
  BOOST_TEST(
      in_topology.starts_with("f.toml:6:1: topology.key0: unknown key with family = \"ring\"; "));
  BOOST_TEST(std::ranges::count(of_phases, '\n') + 1 == kLines - 1);  // the last ends with the run
  BOOST_TEST(
      of_phases.starts_with("f.toml:6:1: phase.0: has no end; expected until or until_epoch"));
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::scenarios
