
#include <rapidcheck.h>

#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <limits>

#include "base/check.h"
#include "base/quantity.h"
#include "base/time.h"

namespace consim::base {
BOOST_AUTO_TEST_SUITE(quantity)
namespace {

namespace data = boost::unit_test::data;

template <class Value>
struct Written {
  const char* text;
  Value value;
};
template <class Value>
std::ostream& operator<<(std::ostream& out, const Written<Value>& written) {
  return out << written.text;
}

const Written<std::int64_t> kSizes[] = {{"4 MiB", 4'194'304},
                                        {"1500 B", 1500},
                                        {"1.5KiB", 1536},
                                        {"2 GB", 2'000'000'000},
                                        {"1.5 TB", 1'500'000'000'000},
                                        {"2 TiB", 2'199'023'255'552},
                                        {"0 B", 0},
                                        {"1e3 kB", 1'000'000},
                                        {"1.001 kB", 1001},
                                        {"0.1 kB", 100},
                                        {"9007199254740993 B", 9'007'199'254'740'993},
                                        {"8 GiB", 8'589'934'592},
                                        {"4 KB", 4000},
                                        {"12 bytes", 12}};

BOOST_DATA_TEST_CASE(written_sizes_are_read, data::make(kSizes), written) {
  const auto size = parse_bytes(written.text);
  BOOST_REQUIRE(size.has_value());
  BOOST_TEST(size->count == written.value);
}

const char* const kNoSizes[] = {"",      "4",        "4 mib",   "4 Mbit",
                                "-1 B",  "0.5 B",    "1e30 B",  "1.1 KiB",
                                "nan B", "inf B",    "B",       "4 MiB/s",
                                "0x4 B", "9.3e18 B", "1e400 B", "4  Mi B",
                                "1 B B", "4\nMiB",   "1e10 GB", "9223372036854775808 B"};

BOOST_DATA_TEST_CASE(malformed_sizes_are_nothing, data::make(kNoSizes), text) {
  BOOST_TEST(!parse_bytes(text).has_value());
}

const Written<double> kRates[] = {{"10 Gbit/s", 1.25e9},
                                  {"1 bit/s", 0.125},
                                  {"300 GB/s", 3e11},
                                  {"8 kbit/s", 1000},
                                  {"1 B/s", 1},
                                  {"2.5Mbit/s", 312500},
                                  {"10 Gb/s", 1.25e9},
                                  {"10GbE", 1.25e9},
                                  {"100 Mbps", 1.25e7},
                                  {"10 GBit/s", 1.25e9},
                                  {"1 GBps", 1e9},
                                  {"8 Kb/s", 1000},
                                  {"8 Mbits/s", 1e6},
                                  {"8 Mbit/sec", 1e6},
                                  {"8 mbps", 1e6},
                                  {"2 MiB/s", 2'097'152},
                                  {"3 megabytes per second", 3e6}};

BOOST_DATA_TEST_CASE(written_bandwidths_are_read, data::make(kRates), written) {
  const auto rate = parse_bandwidth(written.text);
  BOOST_REQUIRE(rate.has_value());
  BOOST_TEST(rate->bytes_per_second == written.value);
}

const char* const kNoRates[] = {"",        "10",  "10 Gbit",    "0 Gbit/s", "-1 Gbit/s", "inf GB/s",
                                "nan B/s", "10G", "1e308 GB/s", "10 gb/s",  "10 GBPS"};

BOOST_DATA_TEST_CASE(malformed_bandwidths_are_nothing, data::make(kNoRates), text) {
  BOOST_TEST(!parse_bandwidth(text).has_value());
  BOOST_TEST(!parse_flop_rate(text).has_value());
}

BOOST_AUTO_TEST_CASE(flop_rates_are_read_in_powers_of_a_thousand) {
  BOOST_TEST(parse_flop_rate("15.7 TFLOP/s")->flop_per_second == 15.7e12);
  BOOST_TEST(parse_flop_rate("1 GFLOP/s")->flop_per_second == 1e9);
  BOOST_TEST(!parse_flop_rate("1 GB/s").has_value());
}

BOOST_AUTO_TEST_CASE(quantities_are_printed_as_people_write_them) {
  BOOST_TEST(to_string(Bytes{4'194'304}) == "4 MiB");
  BOOST_TEST(to_string(Bytes{1500}) == "1500 B");
  BOOST_TEST(to_string(Bytes{0}) == "0 B");
  BOOST_TEST(to_string(Bandwidth{1.25e9}) == "10 Gbit/s");
  BOOST_TEST(to_string(FlopRate{15.7e12}) == "15.7 TFLOP/s");
}

BOOST_AUTO_TEST_CASE(every_size_is_read_back_from_its_text) {
  BOOST_TEST(rc::check([] {
    const auto count = *rc::gen::inRange<std::int64_t>(0, std::numeric_limits<std::int64_t>::max());
    for (const std::int64_t value : {count, count >> 32, count >> 40 << 30, count / 1'000'000'000})
      RC_ASSERT(parse_bytes(to_string(Bytes{value})) == std::optional(Bytes{value}));
  }));
}

BOOST_AUTO_TEST_CASE(every_rate_is_read_back_from_its_text_to_the_last_bit) {
  BOOST_TEST(rc::check([] {
    const double mantissa = 1.0 + *rc::gen::inRange(0, 1 << 30) * 0x1p-30;
    const double value = std::ldexp(mantissa, *rc::gen::inRange(-60, 120));
    RC_ASSERT(parse_bandwidth(to_string(Bandwidth{value})) == std::optional(Bandwidth{value}));
    RC_ASSERT(parse_flop_rate(to_string(FlopRate{value})) == std::optional(FlopRate{value}));
  }));
}

BOOST_AUTO_TEST_CASE(reading_never_fails_other_than_by_nothing) {
  BOOST_TEST(rc::check([](const std::string& text) {
    (void)parse_bytes(text);
    (void)parse_bandwidth(text);
    (void)parse_duration(text);
    (void)parse_bytes("1" + text);
    (void)parse_duration("9e9" + text);
  }));
}

BOOST_AUTO_TEST_CASE(a_transfer_takes_size_over_bandwidth_rounded_once) {
  BOOST_TEST(transfer_time(Bytes{1'250'000}, Bandwidth{1.25e9}).count() == 1'000'000);
  BOOST_TEST(transfer_time(Bytes{1}, Bandwidth{3e9}).count() == 0);
  BOOST_TEST(transfer_time(Bytes{2}, Bandwidth{3e9}).count() == 1);
  BOOST_TEST(transfer_time(Bytes{0}, Bandwidth{1}).count() == 0);
  const Bandwidth infinite{std::numeric_limits<double>::infinity()};
  BOOST_TEST(transfer_time(Bytes{1 << 30}, infinite).count() == 0);
  BOOST_CHECK_THROW(transfer_time(Bytes{1}, Bandwidth{0}), LogicError);
  BOOST_CHECK_THROW(transfer_time(Bytes{1}, Bandwidth{1.25e-7 * 1e-3}), LogicError);
}

BOOST_AUTO_TEST_CASE(a_number_and_its_unit_are_split_at_the_first_character_that_is_no_number) {
  const auto split = split_number_and_unit(" 1.5e2  km h ");
  BOOST_REQUIRE(split.has_value());
  BOOST_TEST(split->value == 150.0);
  BOOST_TEST(split->unit == "km h");
  BOOST_TEST(!split->whole.has_value());
  BOOST_TEST(split_number_and_unit("12 ms")->whole.value() == 12);
  BOOST_TEST(split_number_and_unit("0,5 ms")->value == 0.5);
  BOOST_TEST(split_number_and_unit("0,5 ms")->unit == "ms");
  BOOST_TEST(split_number_and_unit("0,125 ms")->value == 0.125);
  // Three digits after a comma may be thousands: see kMalformed.
}

constexpr std::int64_t kMost = std::numeric_limits<std::int64_t>::max();

struct WrittenTime {
  const char* text;
  std::int64_t nanoseconds;
};
std::ostream& operator<<(std::ostream& out, const WrittenTime& written) {
  return out << written.text;
}

const WrittenTime kWritten[] = {{"12 ms", 12'000'000},
                                {"5us", 5'000},
                                {"  0.5   ms ", 500'000},
                                {"1e-3 s", 1'000'000},
                                {"2 h", 7'200'000'000'000},
                                {"1.5 min", 90'000'000'000},
                                {"0 s", 0},
                                {"-0 s", 0},
                                {"0.4 ns", 0},
                                {"0.5 ns", 1},
                                {"9007199254740993 ns", 9'007'199'254'740'993},
                                {"9223372036854775807 ns", kMost},
                                {".25 s", 250'000'000},
                                {"5 µs", 5'000},
                                {"5 μs", 5'000},
                                {"5 sec", 5'000'000'000},
                                {"2 hours", 7'200'000'000'000}};

BOOST_DATA_TEST_CASE(written_durations_are_read, data::make(kWritten), written) {
  const auto duration = parse_duration(written.text);
  BOOST_REQUIRE(duration.has_value());
  BOOST_TEST(duration->count() == written.nanoseconds);
}

const char* const kMalformed[] = {"",       " ",       "12",      "ms",     "12 parsec", "12 US",
                                  "1 2 ms", "-1 ns",   "nan s",   "inf s",  "1e400 s",   "0x10 s",
                                  "+1 s",   "1,500 s", "12 ms s", "300 y",  "9.3e18 ns", "1e10 s",
                                  "12 m s", "1e s",    "- 1 s",   "12ms\n", "2562048 h", "--1 s"};

BOOST_DATA_TEST_CASE(malformed_durations_are_nothing, data::make(kMalformed), text) {
  BOOST_TEST(!parse_duration(text).has_value());
}

BOOST_AUTO_TEST_CASE(every_duration_that_is_not_negative_is_read_back_from_its_text) {
  BOOST_TEST(rc::check([] {
    const auto whole = *rc::gen::inRange<std::int64_t>(0, kMost);
    const auto scale = *rc::gen::elementOf(
        std::vector<std::int64_t>{1, 1'000, 1'000'000, 1'000'000'000, 3'600'000'000'000});
    const Duration duration{whole / scale / 7 * scale};
    for (const Duration d : {duration, Duration{whole}})
      RC_ASSERT(parse_duration(to_string(d)) == std::optional(d));
  }));
}

BOOST_AUTO_TEST_CASE(a_duration_is_printed_in_its_largest_whole_unit) {
  BOOST_TEST(to_string(Duration{0}) == "0 s");
  BOOST_TEST(to_string(Duration{12'000'000}) == "12 ms");
  BOOST_TEST(to_string(Duration{1'500}) == "1500 ns");
  BOOST_TEST(to_string(Duration{5'400'000'000'000}) == "90 min");
  BOOST_TEST(to_string(Duration{-5'000}) == "-5 us");
}

BOOST_AUTO_TEST_CASE(a_point_of_time_is_printed_with_all_its_nanoseconds) {
  BOOST_TEST(to_string(kStart) == "0.000000000 s");
  BOOST_TEST(to_string(kStart + Duration{36'000'000}) == "0.036000000 s");
  BOOST_TEST(to_string(kStart - Duration{1'000'000'001}) == "-1.000000001 s");
  BOOST_TEST(to_string(kEndOfTime) == "4611686018.427387904 s");
  BOOST_TEST(to_string(Time::min()) == "-9223372036.854775808 s");
}

BOOST_AUTO_TEST_CASE(seconds_are_rounded_to_the_nearest_nanosecond_and_ties_away_from_zero) {
  BOOST_TEST(round_seconds(0.5e-9).count() == 1);
  BOOST_TEST(round_seconds(-0.5e-9).count() == -1);
  BOOST_TEST(round_seconds(0.49e-9).count() == 0);
  BOOST_TEST(round_seconds(1.0000000014).count() == 1'000'000'001);
  BOOST_TEST(rc::check([] {
    const Duration d{
        *rc::gen::inRange<std::int64_t>(-1'000'000'000'000'000, 1'000'000'000'000'000)};
    RC_ASSERT(round_seconds(seconds(d)) == d);  // below 2^53 ns the double is exact to 1/8 ns
  }));
}

// 1e-15 of 2^60 is 1153 ns; doubles beside it are 128 and 256 ns apart.
BOOST_AUTO_TEST_CASE(a_modelled_duration_has_at_most_2_to_the_60_nanoseconds) {
  const double longest = 0x1p60 * 1e-9;
  BOOST_TEST(std::abs(round_seconds(longest * (1 - 1e-15)).count() - kMaxModeledDuration.count()) <=
             2048);
  BOOST_TEST(round_seconds(-0.5 * longest).count() == -(std::int64_t{1} << 59));
  BOOST_CHECK_THROW(round_seconds(longest * (1 + 1e-15)), LogicError);
  BOOST_CHECK_THROW(round_seconds(-longest * (1 + 1e-15)), LogicError);
}

BOOST_AUTO_TEST_CASE(what_the_clock_cannot_hold_is_refused) {
  for (const double value : {1e10, -1e10, std::numeric_limits<double>::infinity(),
                             std::numeric_limits<double>::quiet_NaN()})
    BOOST_CHECK_THROW(round_seconds(value), LogicError);
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::base
