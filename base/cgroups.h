// The control groups whose limits apply to this process.
#pragma once

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace consim::base {

/// Returns the folders of this process's cgroup and of its ancestors, for version 2 and for one
/// controller of version 1, such as "cpu". Some may not exist: a container sees its own group at
/// the mount point, but the host's path in /proc. `root` contains proc/ and sys/.
inline std::vector<std::filesystem::path> cgroup_folders(const std::string& controller,
                                                         const std::filesystem::path& root) {
  std::vector<std::filesystem::path> folders;
  std::ifstream lines(root / "proc/self/cgroup");  // "4:cpu,cpuacct:/job" in v1, "0::/job" in v2
  for (std::string id, names, group; std::getline(lines, id, ':') &&
                                     std::getline(lines, names, ':') &&
                                     std::getline(lines, group);) {
    if (!names.empty() && ("," + names + ",").find("," + controller + ",") == std::string::npos)
      continue;
    folders.push_back(root / "sys/fs/cgroup" / (names.empty() ? "" : controller));
    for (const std::filesystem::path& name : std::filesystem::path(group).relative_path())
      folders.push_back(folders.back() / name);
  }
  return folders;
}

}  // namespace consim::base
