// The build's options avoid the known miscompilations (cmake/ConsimModule.cmake).
#include <boost/test/unit_test.hpp>
#include <vector>

namespace consim {
namespace {

struct LiveCount {
  explicit LiveCount(int& counter) : alive(counter) { ++alive; }
  LiveCount(const LiveCount&) = delete;
  LiveCount& operator=(const LiveCount&) = delete;
  ~LiveCount() { --alive; }
  int& alive;
};

BOOST_AUTO_TEST_CASE(a_loop_destroys_no_temporary_that_it_has_not_made) {
  static int alive = 0;
  for (const bool is_made : {true, false})
    for (const bool found : std::vector{is_made && LiveCount(alive).alive == 1})
      BOOST_TEST(found == is_made);
  BOOST_TEST(alive == 0);
}

}  // namespace
}  // namespace consim
