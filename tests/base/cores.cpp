#include "base/cores.h"

#include <boost/test/unit_test.hpp>
#include <map>

#include "base/files.h"
#include "base/memory.h"

using namespace consim::base;

BOOST_AUTO_TEST_SUITE(cgroup_limits)

namespace {

// The files' formats are those of the kernel's cgroup-v2.rst and sched-bwc.rst. 0: no limit.
template <class Read>
auto limit_with(const Read& read, const std::string& membership,
                const std::map<std::string, std::string>& files) {
  const TemporaryFolder root;
  std::filesystem::create_directories(root.file("proc/self"));
  root.write("proc/self/cgroup", membership);
  for (const auto& [name, text] : files) {
    std::filesystem::create_directories(root.file("sys/fs/cgroup/" + name).parent_path());
    root.write("sys/fs/cgroup/" + name, text);
  }
  return read(root.path()).value_or(0);
}

int cores_with(const std::string& membership, const std::map<std::string, std::string>& files) {
  return limit_with(cgroup_cores, membership, files);
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_memory_limit_is_the_smallest_of_a_group_and_its_ancestors) {
  BOOST_TEST(limit_with(cgroup_memory, "0::/job/step\n",
                        {{"memory.max", "max\n"},
                         {"job/memory.max", "4000\n"},
                         {"job/step/memory.max", "8000\n"}}) == 4000);
  BOOST_TEST(limit_with(cgroup_memory, "0::/job\n",
                        {{"job/memory.max", "4000\n"}, {"job/memory.high", "3000\n"}}) == 3000);
  BOOST_TEST(limit_with(cgroup_memory, "5:memory:/docker/a1\n",
                        {{"memory/memory.limit_in_bytes", "6000000000\n"}}) == 6'000'000'000);
  BOOST_TEST(limit_with(cgroup_memory, "5:memory:/\n",
                        {{"memory/memory.limit_in_bytes", "9223372036854771712\n"}}) == 0);
}

BOOST_AUTO_TEST_CASE(a_quota_is_rounded_up_to_whole_cores) {
  BOOST_TEST(cores_with("0::/\n", {{"cpu.max", "200000 100000\n"}}) == 2);
  BOOST_TEST(cores_with("0::/\n", {{"cpu.max", "250000 100000\n"}}) == 3);
  BOOST_TEST(cores_with("0::/\n", {{"cpu.max", "1000 100000\n"}}) == 1);
}

BOOST_AUTO_TEST_CASE(ancestors_limit_a_group_and_siblings_do_not) {
  BOOST_TEST(cores_with("0::/job/step/task\n", {{"job/cpu.max", "400000 100000\n"},
                                                {"job/step/cpu.max", "max 100000\n"},
                                                {"job/step/task/cpu.max", "800000 100000\n"},
                                                {"job/other/cpu.max", "100000 100000\n"}}) == 4);
}

BOOST_AUTO_TEST_CASE(a_container_of_version_1_finds_its_quota_at_the_mount_point) {
  const std::map<std::string, std::string> files = {{"cpu/cpu.cfs_quota_us", "150000\n"},
                                                    {"cpu/cpu.cfs_period_us", "50000\n"}};
  BOOST_TEST(cores_with("5:memory:/docker/a1\n4:cpu,cpuacct:/docker/a1\n0::/\n", files) == 3);
  BOOST_TEST(cores_with("3:cpuset:/docker/a1\n", files) == 0);
}

BOOST_AUTO_TEST_CASE(without_a_quota_there_is_no_limit) {
  BOOST_TEST(cores_with("", {}) == 0);
  BOOST_TEST(cores_with("0::/\n", {{"cpu.max", "max 100000\n"}}) == 0);
  BOOST_TEST(cores_with("1:cpu:/\n", {{"cpu/cpu.cfs_quota_us", "-1\n"},
                                      {"cpu/cpu.cfs_period_us", "100000\n"}}) == 0);
}

BOOST_AUTO_TEST_SUITE_END()
