// What nodes do between the events of a trace.
#include "analysis/timeline.h"

#include <boost/test/unit_test.hpp>
#include <ostream>

namespace consim::analysis {

static std::ostream& operator<<(std::ostream& out, const Activity& a) {
  return out << to_string(a.doing) << ' ' << a.begin << '-' << a.end << " step " << a.step
             << " cause " << a.cause << " at " << a.caused_at;
}

BOOST_AUTO_TEST_SUITE(timelines)

namespace {

using results::EventRow;
using enum ActivityKind;

EventRow own(const char* kind, std::int64_t node, std::int64_t begin, std::int64_t end) {
  return {.node = node, .kind = kind, .start_ns = begin, .end_ns = end};
}
EventRow message(std::int64_t from, std::int64_t to, std::int64_t begin, std::int64_t end) {
  return {.node = from, .kind = "message", .start_ns = begin, .end_ns = end, .bytes = 8, .to = to};
}

results::ResultFile run_of_a_second() {
  results::ResultFile file;
  file.summary.totals.simulated_seconds = 1;
  return file;
}

void check(const std::vector<Activity>& found, const std::vector<Activity>& expected) {
  BOOST_TEST_REQUIRE(found.size() == expected.size());
  for (std::size_t i = 0; i < found.size(); ++i) BOOST_TEST(found[i] == expected[i]);
}

BOOST_AUTO_TEST_CASE(a_step_that_is_given_up_ends_with_the_next_one_or_the_run) {
  results::ResultFile file = run_of_a_second();
  file.summary.totals.simulated_seconds = 70e-9;
  file.events = {own("compute", 0, 0, 50), own("compute", 0, 31, 81)};
  check(timeline_of(file).nodes[0], {{kCompute, 0, 31}, {kCompute, 31, 70}});
}

// Node 0 is ready at 10, node 1 at 14; each goes on when the other's message is there.
BOOST_AUTO_TEST_CASE(a_transfer_ends_with_the_message_that_was_waited_for) {
  results::ResultFile file = run_of_a_second();
  file.events = {own("compute", 0, 0, 10),  own("compute", 1, 0, 14), message(0, 1, 10, 15),
                 own("compute", 1, 15, 25), message(1, 0, 14, 19),    own("compute", 0, 19, 25)};
  const Timeline timeline = timeline_of(file);
  BOOST_TEST_REQUIRE(timeline.nodes.size() == 2u);
  check(timeline.nodes[0], {{kCompute, 0, 10}, {kTransfer, 10, 19, 0, 1, 14}, {kCompute, 19, 25}});
  check(timeline.nodes[1], {{kCompute, 0, 14}, {kTransfer, 14, 15, 0, 0, 10}, {kCompute, 15, 25}});
}

BOOST_AUTO_TEST_CASE(a_node_waits_while_nothing_of_it_is_under_way) {
  results::ResultFile file = run_of_a_second();
  file.events = {own("compute", 0, 0, 10), own("compute", 1, 0, 20), message(1, 0, 20, 30),
                 own("compute", 0, 30, 40)};
  const Timeline timeline = timeline_of(file);
  check(timeline.nodes[0],
        {{kCompute, 0, 10}, {kWait, 10, 20}, {kTransfer, 20, 30, 0, 1, 20}, {kCompute, 30, 40}});
  check(timeline.nodes[1], {{kCompute, 0, 20}, {kTransfer, 20, 30}, {kWait, 30, 40}});
}

BOOST_AUTO_TEST_CASE(before_a_collective_all_wait_for_the_last_node) {
  results::ResultFile file = run_of_a_second();
  file.events = {own("compute", 0, 0, 10), own("compute", 1, 0, 14), own("collective", 0, 14, 20),
                 own("collective", 1, 14, 20)};
  const Timeline timeline = timeline_of(file);
  check(timeline.nodes[0], {{kCompute, 0, 10}, {kWait, 10, 14, 0, 1, 14}, {kCollective, 14, 20}});
  check(timeline.nodes[1], {{kCompute, 0, 14}, {kCollective, 14, 20}});
}

// One within a step; one from a wait into a transfer and the next step.
BOOST_AUTO_TEST_CASE(an_outage_interrupts_what_a_node_does) {
  results::ResultFile file = run_of_a_second();
  file.events = {own("compute", 0, 0, 10), own("away", 0, 3, 7),      own("compute", 1, 0, 20),
                 message(1, 0, 20, 30),    own("compute", 0, 30, 50), own("away", 0, 15, 35)};
  check(timeline_of(file).nodes[0], {{kCompute, 0, 3},
                                     {kAway, 3, 7},
                                     {kCompute, 7, 10},
                                     {kWait, 10, 15},
                                     {kAway, 15, 35},
                                     {kCompute, 35, 50}});
}

BOOST_AUTO_TEST_CASE(a_period_of_steps_is_that_of_all_nodes) {
  results::ResultFile file = run_of_a_second();
  file.events = {own("compute", 0, 0, 10), own("compute", 1, 2, 14), own("compute", 0, 14, 20),
                 own("compute", 1, 15, 31)};
  file.events[2].step = file.events[3].step = 1;
  const Timeline timeline = timeline_of(file);
  const Period both = steps_of(timeline, 0, 1), second = steps_of(timeline, 1, 1);
  BOOST_TEST(both.begin == 0);
  BOOST_TEST(both.end == 31);
  BOOST_TEST(second.begin == 14);
  BOOST_TEST(steps_of(timeline, 2, 3).end == 0);
  BOOST_TEST(draw(timeline, both, 400).find("simulated time") != std::string::npos);
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::analysis
