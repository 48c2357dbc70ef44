#include "base/text_table.h"

#include <fmt/format.h>

#include <boost/test/unit_test.hpp>

using consim::base::csv_field;
using consim::base::TextTable;

BOOST_AUTO_TEST_SUITE(text_table)

namespace {

/// Fields in brackets, rows apart by blanks.
std::string rows(const std::string& text) {
  TextTable table(text);
  std::string result;
  while (table.next()) {
    for (const TextTable::Field& field : table.row()) result += fmt::format("[{}]", field.text);
    result += ' ';
  }
  return result;
}

}  // namespace

BOOST_AUTO_TEST_CASE(fields_are_apart_as_the_first_rows_have_them) {
  for (const char* text : {"a,b\nc,d\n", "a;b\r\nc;d", "a\tb\nc\td\n", "a b\n c  d \n",
                           "\xEF\xBB\xBF# x\na, b\n\n% y\nc ,d\n,,\n", "a,b,\nc,d,\n"})
    BOOST_TEST(rows(text) == "[a][b] [c][d] ", text);
  BOOST_TEST(rows("New York\tSt. Louis\n") == "[New York][St. Louis] ");
  BOOST_TEST(rows("1 2\t0,5\n3 4\t1,5\n") == "[1][2][0,5] [3][4][1,5] ");
  BOOST_TEST(rows("a\n1,2\n") == "[a] [1][2] ");
  for (const char* text : {"\ta\t\"b\"\n1\t\t3\n", ",a,\"b\"\n1,,3\n"})
    BOOST_TEST(rows(text) == "[][a][b] [1][][3] ", text);
  BOOST_TEST(rows("") == "");
}

BOOST_AUTO_TEST_CASE(separators_in_quotation_marks_and_braces_belong_to_their_field) {
  BOOST_TEST(rows("\"a, b\",'c'\n\"d \"\"e\"\"\",f's\n") == "[a, b][c] [d \"e\"][f's] ");
  BOOST_TEST(rows("1 2 {'a': 1, 'b': 2}\n") == "[1][2][{'a': 1, 'b': 2}] ");
  BOOST_TEST(rows("\"a,b\n") == "[\"a][b] ");  // without its second
  BOOST_TEST(rows("'t Hooft,O'Brien\n") == "['t Hooft][O'Brien] ");
}

BOOST_AUTO_TEST_CASE(a_text_in_quotation_marks_may_have_several_lines) {
  BOOST_TEST(rows("a,\"b\nc\"\n1,2\n") == "[a][b\nc] [1][2] ");
  BOOST_TEST(rows("\"5,1\n\"6,2\n") == "[\"5][1] [\"6][2] ");  // no second mark ends a field
}

BOOST_AUTO_TEST_CASE(lines_may_end_as_on_any_system) {
  for (const char* text : {"a,b\nc,d\n", "a,b\r\nc,d\r\n", "a,b\rc,d\r", "a,b\rc,d"})
    BOOST_TEST(rows(text) == "[a][b] [c][d] ", text);
  BOOST_TEST(consim::base::place_in("a\rbc", 3).line == 2);
  BOOST_TEST(consim::base::place_in("a\rbc", 3).column == 2);
}

BOOST_AUTO_TEST_CASE(places_are_those_of_the_text) {
  const std::string text =
      "\xEF\xBB\xBF"
      "a;\"b\"\n c;d\n";
  TextTable table(text);
  BOOST_TEST(table.next());
  BOOST_TEST(table.row()[0].text == "a");
  BOOST_TEST(text.substr(table.row()[1].offset, 3) == "\"b\"");
  BOOST_TEST(table.row()[1].is_quoted);
  BOOST_TEST(table.next());
  BOOST_TEST(text[table.row()[0].offset] == 'c');
}

BOOST_AUTO_TEST_CASE(commas_in_quotation_marks_are_decimal_points_unless_they_may_be_thousands) {
  const TextTable table("a,b\n1,2\n");
  BOOST_TEST(table.number("0,5").value() == 0.5);
  BOOST_TEST(table.number("-12,25").value() == -12.25);
  BOOST_TEST(table.number("0,125").value() == 0.125);
  BOOST_TEST(!table.number("1,250"));
  BOOST_TEST(!table.number("1,250,000"));
}

BOOST_AUTO_TEST_CASE(commas_are_decimal_points_where_they_do_not_separate) {
  const TextTable semicolons("1;2\n"), commas("1,2\n");
  BOOST_TEST(semicolons.number("0,5").value() == 0.5);
  BOOST_TEST(semicolons.number("+1,5e3").value() == 1500);
  BOOST_TEST(semicolons.with_point("1,5 Gbit/s") == "1.5 Gbit/s");
  BOOST_TEST(semicolons.with_point("a,5") == "a,5");
  BOOST_TEST(!commas.number("1,250").has_value());
  for (const char* text : {"", "x", "1x", "nan", "inf", "1e999", "1,2,3"})
    BOOST_TEST(!semicolons.number(text).has_value(), text);
}

BOOST_AUTO_TEST_CASE(a_text_in_a_csv_is_no_formula) {
  BOOST_TEST(csv_field("=1+1") == "'=1+1");
  BOOST_TEST(csv_field("@a, b") == "\"'@a, b\"");
  BOOST_TEST(csv_field("-0.5") == "-0.5");
  BOOST_TEST(csv_field("-") == "'-");
  BOOST_TEST(csv_field("a\rb") == "\"a\rb\"");
}

BOOST_AUTO_TEST_SUITE_END()
