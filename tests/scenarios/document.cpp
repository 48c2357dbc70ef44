// The TOML text below the keys: syntax, limits that protect the parser, and printing.
#include <rapidcheck.h>

#include <bit>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <ostream>

#include "base/description/document.h"
#include "tests/scenarios/loading.h"

namespace consim::scenarios {
BOOST_AUTO_TEST_SUITE(document)
namespace {

using namespace description;

std::string repeat(const std::string& text, int count) {
  std::string all;
  for (int i = 0; i < count; ++i) all += text;
  return all;
}

struct Text {
  std::string text;
  std::string problem;
};
std::ostream& operator<<(std::ostream& out, const Text& text) {
  return out << text.text.substr(0, 60);
}

const std::string kDeep =
    "the document is nested too deeply; expected at most 100 levels of keys, tables and lists";

const Text kDeepTexts[] = {
    {"a" + repeat(".a", 101) + " = 1", "f.toml:1:202: " + kDeep},
    {"\n[a" + repeat(".a", 101) + "]", "f.toml:2:201: " + kDeep},
    {"[a" + repeat(" . \"=,#\"", 500) + "]\n", "f.toml:1:796: " + kDeep},
    {"x = { a" + repeat(".'[{'.a", 60) + " = 1 }", "f.toml:1:356: " + kDeep},
    {"x = " + repeat("[", 101), "f.toml:1:105: " + kDeep},
    {"x = " + repeat("{a.a={", 40), "f.toml:1:205: " + kDeep},
    {"a" + repeat(".a", 500'000), "f.toml:1:202: " + kDeep},
};

const Text kFineTexts[] = {
    {"a" + repeat(".a", 100) + " = 1", ""},
    {"x = [" + repeat("0.5, ", 5000) + "1.5]", ""},
    {"x = \"" + repeat("a.b.", 100) + "\"\ny = '" + repeat(".", 200) + "'", ""},
    {"x = \"\"\"" + repeat("a.\"\\\"\n", 200) + "\"\"\"\"\"\n", ""},
    {"x = '''" + repeat(".''", 200) + "'''", ""},
    {"# " + repeat(".[{", 200) + "\nx = 1", ""},
    {repeat("a.b.c.x = 1\n[z]\n", 1), ""},
};

std::string syntax_problem(const std::string& text) {
  try {
    parse_document(text, "f.toml");
  } catch (const base::InputError& error) {
    return error.what();
  }
  return {};
}

BOOST_DATA_TEST_CASE(deep_nesting_is_refused_before_it_overflows_the_stack,
                     boost::unit_test::data::make(kDeepTexts), text) {
  BOOST_TEST(syntax_problem(text.text) == text.problem);
}

BOOST_DATA_TEST_CASE(dots_that_dont_nest_are_no_depth, boost::unit_test::data::make(kFineTexts),
                     text) {
  BOOST_TEST(syntax_problem(text.text) == "");
}

// The limit applies to files (save.cpp). A result's scenario may be longer than its file was.
BOOST_AUTO_TEST_CASE(generated_text_may_exceed_one_mebibyte) {
  BOOST_TEST(syntax_problem(std::string(kMaxDocumentBytes + 1, ' ')) == "");
}

BOOST_DATA_TEST_CASE(wrong_syntax_is_one_problem_with_its_place,
                     boost::unit_test::data::make({"[\n", "[", "a = ", "a = 1\na = 2", "\"",
                                                   "a = \"\xff\"", "= 1", "a = 'x", "a = \"\\q\"",
                                                   "[a]\n[a]", "a = {\n}", "a = 01", "a b"}),
                     text) {
  BOOST_TEST(syntax_problem(text).starts_with("f.toml:"));
  BOOST_TEST(syntax_problem(text).find("not valid TOML: ") != std::string::npos);
  BOOST_TEST(syntax_problem(text).find('\n') == std::string::npos);
}

BOOST_AUTO_TEST_CASE(the_first_wrong_syntax_is_reported_alone) {
  const std::string problem = problems_in("seed = -1\nname = \nnoise = \n");
  BOOST_TEST(problem.starts_with("f.toml:2:8: not valid TOML: "));
  BOOST_TEST(problem.find('\n') == std::string::npos);
}

BOOST_AUTO_TEST_CASE(any_bytes_are_a_document_or_a_problem) {
  const bool fine = rc::check("no crash and no other exception", [] {
    const auto pieces = *rc::gen::container<std::vector<std::string>>(rc::gen::element<std::string>(
        "[", "]", "{", "}", "a", ".", "=", "\"", "'", "\"\"\"", "'''", "\\", "\n", " ", "#", ",",
        "1", "-", "e", "\xff", "true", "1979-05-27", "\r\n", "nan"));
    std::string text;
    for (const std::string& piece : pieces) text += piece;
    syntax_problem(text);
    problems_in(text, {"a.b=" + text, text});
  });
  BOOST_TEST(fine);
}

BOOST_AUTO_TEST_CASE(printed_values_parse_back_to_the_same_bits) {
  const bool same = rc::check("numbers and texts", [] {
    const auto number = std::bit_cast<double>(*rc::gen::arbitrary<std::uint64_t>());
    const auto whole = *rc::gen::arbitrary<std::int64_t>();
    const auto text = *rc::gen::container<std::string>(rc::gen::inRange<char>(0, 127));
    RC_PRE(std::isfinite(number));
    Value list{Array{Value{number, {}}, Value{whole, {}}, Value{text, {}}, Value{true, {}}}, {}};
    const std::optional<Value> back = parse_value(print_value(list), {});
    RC_ASSERT(back.has_value());
    const Array& values = *back->get<Array>();
    RC_ASSERT(std::bit_cast<std::uint64_t>(*values[0].get<double>()) ==
              std::bit_cast<std::uint64_t>(number));
    RC_ASSERT(*values[1].get<std::int64_t>() == whole);
    RC_ASSERT(*values[2].get<std::string>() == text);
    RC_ASSERT(*values[3].get<bool>());
  });
  BOOST_TEST(same);
}

BOOST_AUTO_TEST_CASE(a_document_is_printed_in_its_own_order_with_sections_last) {
  const auto text =
      "b = 1\n# a: not given\n\"x y\" = { d = [1.5, \"q\"], c = true }\n\n[s]\nz = "
      "2\n\n[s.t]\n\n[r]\ny = 0.1\n";
  Table inner{.entries = {}, .section = true}, section{.entries = {}, .section = true},
      last{.entries = {}, .section = true}, inline_table, root;
  inline_table.set("d", Value{Array{Value{1.5, {}}, Value{std::string("q"), {}}}, {}});
  inline_table.set("c", Value{true, {}});
  section.set("t", Value{inner, {}});
  section.set("z", Value{std::int64_t{2}, {}});
  last.set("y", Value{0.1, {}});
  root.set("s", Value{section, {}});
  root.set("b", Value{std::int64_t{1}, {}});
  root.set("a", Value{Remark{"not given"}, {}});
  root.set("x y", Value{inline_table, {}});
  root.set("r", Value{last, {}});
  BOOST_TEST(print_document(root) == text);
}

// Overrides: what they may say, what they replace, and how they are refused.

Scenario load_with(const std::vector<std::string>& overrides, const std::string& more = {}) {
  return parse_scenario(kMinimal + more, kOrigin, overrides);
}

struct Wrong {
  std::string override;
  std::string problem;
};
std::ostream& operator<<(std::ostream& out, const Wrong& wrong) { return out << wrong.override; }

std::string dots(int count) {
  std::string text = "a";
  for (int i = 0; i < count; ++i) text += ".a";
  return text;
}

const Wrong kWrong[] = {
    {"", "--set[1]:1:1: found no \"=\"; expected key=value, such as topology.nodes=8"},
    {"seed", "--set[1]:1:1: found no \"=\"; expected key=value, such as topology.nodes=8"},
    {"=3",
     "--set[1]:1:1: a part of the key is empty; expected names joined by dots, such as "
     "topology.nodes"},
    {"run..steps=3",
     "--set[1]:1:1: run..steps: a part of the key is empty; expected names joined by dots, such as "
     "topology.nodes"},
    {"run.steps.=3",
     "--set[1]:1:1: run.steps.: a part of the key is empty; expected names joined by dots, such as "
     "topology.nodes"},
    {dots(100) + "=1", "--set[1]:1:1: the key has too many parts; expected at most 100"},
    {"seed=", "--set[1]:1:6: seed: found \"\"; expected an integer >= 0"},
    {"seed=ten", "--set[1]:1:6: seed: found \"ten\"; expected an integer >= 0"},
    {"seed=1\nschema=2", "--set[1]:1:6: seed: found \"1\\x0aschema=2\"; expected an integer >= 0"},
    {"seed=1 # one", "--set[1]:1:6: seed: found \"1 # one\"; expected an integer >= 0"},
    {"name=\"x",
     "--set[1]:1:6: name: the value isn't valid TOML; check its quotes, brackets and braces, which "
     "the shell may have removed"},
    {"cluster.jitter={kind=",
     "--set[1]:1:16: cluster.jitter: the value isn't valid TOML; check its quotes, brackets and "
     "braces, which the shell may have removed"},
    {"workload.curvature=" + std::string(200, '['),
     "--set[1]:1:20: workload.curvature: the value isn't valid TOML; check its quotes, brackets "
     "and braces, which the shell may have removed"},
    {"workload.noise=nan",
     "--set[1]:1:16: workload.noise: found nan; expected a number in [0, 1000000]"},
    {"seed.x=1",
     "--set[1]:1:1: seed.x: \"seed\" is 7, neither a table nor a list; set its value as a whole"},
    {"cluster.step_time.4=1 ms",
     "--set[1]:1:1: cluster.step_time.4: \"cluster.step_time\" is a list of 4; its elements are "
     "indexed from 0"},
    {"cluster.step_time.first=1 ms",
     "--set[1]:1:1: cluster.step_time.first: \"cluster.step_time\" is a list of 4; its elements "
     "are indexed from 0"},
    {"cluster.step_time.2=1 parsec",
     "--set[1]:1:21: cluster.step_time.2: found \"1 parsec\"; expected a number and a unit (ns, "
     "us, ms, s, min or h), "
     "such as \"12 ms\", above 0, at most 1000 h"},
    {"topology.famly=star",
     "--set[1]:1:1: topology.famly: unknown key with family = \"ring\"; expected one of family, "
     "nodes, neighbours, mixing; did you mean \"family\"?"},
    {"topolgy.nodes=3",
     "--set[1]:1:1: topolgy: unknown key; expected one of schema, name, seed, topology, cluster, "
     "workload, optimizer, "
     "algorithm, phase, run, output; did you mean \"topology\"?"},
    {"workload.curvature=[1, 2]",
     "--set[1]:1:20: workload.curvature: found a list of 2 for 64 dimensions; expected one for "
     "each dimension, or a single value for all"},
};

BOOST_DATA_TEST_CASE(a_wrong_override_is_reported_at_its_place,
                     boost::unit_test::data::make(kWrong), wrong) {
  BOOST_TEST(problems_in("seed = 7\n" + kMinimal +
                             "[cluster]\nstep_time = ['1 ms', '2 ms', '3 ms', '4 ms']",
                         {wrong.override}) == wrong.problem);
}

BOOST_AUTO_TEST_CASE(keys_that_only_the_family_before_had_fall_away) {
  const std::string torus =
      "[topology]\nfamily = 'torus'\nrows = 2\ncols = 4\nnodes = 8\n"
      "[workload]\ndataset = 'quadratic'\n";
  const Scenario s = parse_scenario(torus, kOrigin, {"topology.family=ring"});
  BOOST_TEST((s.topology == topologies::parse_topology_spec("ring:n=8")));
  BOOST_TEST(problems_in(torus, {"topology.family=ring", "topology.rows=3"}) ==
             "--set[2]:1:1: topology.rows: unknown key with family = \"ring\"; expected one of "
             "family, nodes, neighbours, mixing; rows goes with family = \"torus\"");
}

BOOST_AUTO_TEST_CASE(values_are_toml_or_bare_words) {
  const Scenario s =
      load_with({"name=ring of 8", "seed = 5", "topology.family=\"star\"",
                 "cluster.step_time=12 ms", "workload.curvature=[0.5]", "optimizer.nesterov=true",
                 "optimizer.momentum=0.5", "cluster.jitter={kind = \"lognormal\", sigma = 0.25}"});
  BOOST_TEST(s.name == "ring of 8");
  BOOST_TEST(s.seed == 5u);
  BOOST_TEST((s.topology.family == topologies::Family(topologies::Star{4})));
  BOOST_TEST((s.cluster.step_time->nominal.front() == std::chrono::milliseconds(12)));
  BOOST_TEST(std::get<models::QuadraticConfig>(s.workload).curvature.front() == 0.5);
  BOOST_TEST(std::get<sim::Sgd>(s.optimizer.rule).nesterov);
  BOOST_TEST((s.cluster.jitter == sim::Distribution(sim::LogNormal{0.25})));
}

BOOST_AUTO_TEST_CASE(later_overrides_win_and_tables_are_made_on_the_way) {
  const Scenario s = load_with(
      {"run.steps=1", "optimizer.learning_rate.peak=0.5", "run.steps=2", "run={steps=3}"});
  BOOST_TEST(*s.run.steps == 3);
  BOOST_TEST(s.optimizer.learning_rate.peak == 0.5);
}

BOOST_AUTO_TEST_CASE(list_elements_are_addressed_by_index) {
  const Scenario s = load_with({"optimizer.learning_rate.decay_at.1=0.75"},
                               "[optimizer.learning_rate]\ndecay_at = [0.25, 0.5, 0.9]\n");
  BOOST_TEST(s.optimizer.learning_rate.decay_at[1] == 0.75);
  BOOST_TEST(s.optimizer.learning_rate.decay_at[2] == 0.9);
}

BOOST_AUTO_TEST_CASE(an_override_stands_against_what_the_file_says_in_another_way) {
  BOOST_TEST(nodes(load_with({"topology.n=9"}).topology) == 9);
  BOOST_TEST(*load_with({"run.steps=5"}, "[run]\nepochs = 3\n").run.steps == 5);
  BOOST_TEST(!load_with({"run.steps=5"}, "[run]\nepochs = 3\n").run.epochs.has_value());
  BOOST_TEST(*load_with({"run.epochs=3"}, "[run]\nsteps = 5\n").run.epochs == 3);
  BOOST_TEST(!load_with({"run.epochs=3"}, "[run]\nsteps = 5\n").run.steps.has_value());
  const NetworkConfig figures =
      load_with({"cluster.network.latency=50 us", "cluster.network.bandwidth=1 GB/s"},
                "[cluster.network]\nlink = 'ethernet-1g'\n")
          .cluster.network;
  BOOST_TEST((!figures.link && figures.bandwidth == base::Bandwidth{1e9}));
  const NetworkConfig faster =
      load_with({"cluster.network.bandwidth=1 GB/s"}, "[cluster.network]\nlink = 'wan'\n")
          .cluster.network;
  BOOST_TEST((!faster.link && faster.bandwidth == base::Bandwidth{1e9}));
  BOOST_TEST((faster.latency == sim::load_link("wan").latency));
  const NetworkConfig link =
      load_with({"cluster.network.link=ethernet-1g"},
                "[cluster.network]\nlatency = '50 us'\nbandwidth = '1 GB/s'\n")
          .cluster.network;
  BOOST_TEST((link.link == "ethernet-1g" && !link.latency && !link.bandwidth));
  const std::vector<Phase> phase =
      load_with({"phase.0.until_epoch=1", "run.epochs=2"}, "[[phase]]\nuntil = 0.9\n[[phase]]\n")
          .phase;
  BOOST_TEST((!phase[0].until && *phase[0].until_epoch == 1));
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::scenarios
