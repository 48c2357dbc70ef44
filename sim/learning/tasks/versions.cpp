#include "sim/learning/tasks/versions.h"

namespace consim::sim {

VersionId Versions::promise(VariableSet variables, std::int32_t times, std::uint32_t step) {
  const int size = variables.size();
  CONSIM_ASSERT(size >= 1 && times >= 1, size, times);
  if (free_.empty()) {
    free_.push_back(static_cast<VersionId>(versions_.size()));
    versions_.emplace_back();
  }
  const VersionId id = free_.back();
  free_.pop_back();
  Version& version = versions_[static_cast<std::size_t>(id)];
  version = {.variables = variables, .left = times * size, .promised = step + 1};
  version.rows.fill(kNoRow);
  if (static_cast<std::size_t>(size) > kInline)
    overflow_[id].assign(static_cast<std::size_t>(size) - kInline, kNoRow);
  return id;
}

void Versions::fulfill(VersionId id, const Shared& shared) {
  CONSIM_ASSERT(due(id) >= 0 && shared.variables == shared_variables(id), id);
  Version& version = versions_[static_cast<std::size_t>(id)];
  version.promised = 0;
  std::copy_n(shared.rows.begin(), kInline, version.rows.begin());
  if (static_cast<std::size_t>(shared.variables.size()) > kInline)
    std::copy_n(shared.rows.begin() + kInline, overflow_[id].size(), overflow_[id].begin());
}

RowId Versions::take(VersionId id, Variable variable) {
  const RowId row = look(id, variable);
  if (--versions_[static_cast<std::size_t>(id)].left == 0) {
    free_.push_back(id);
    if (!overflow_.empty()) overflow_.erase(id);
  }
  return row;
}

void Versions::index_loaded() {
  free_.clear();
  overflow_.clear();
  for (std::size_t i = versions_.size(); i-- > 0;) {
    const auto id = static_cast<VersionId>(i);
    const auto size = static_cast<std::size_t>(versions_[i].variables.size());
    base::require_loaded(versions_[i].left >= 0, "invalid message contents");
    if (versions_[i].left == 0)
      free_.push_back(id);
    else if (size > kInline)
      overflow_[id].resize(size - kInline);
  }
}

std::vector<VersionId> Versions::carrying(Variable variable) const {
  std::vector<VersionId> found;
  for (VersionId id = 0; id < std::ssize(versions_); ++id)
    if (has(id) && at(id).promised == 0 && at(id).variables.has(variable)) found.push_back(id);
  return found;
}

std::vector<RowId> Versions::rows_in_use() const {
  std::vector<RowId> rows = rows_;
  for (const Version& version : versions_) {
    if (version.left == 0 || version.promised != 0) continue;
    // x is the first variable, so its row comes first.
    base::require_loaded(version.variables.size() >= 1 &&
                             (!version.variables.has(kModel) || version.rows.front() != kNoRow),
                         "invalid message contents");
    rows.insert(rows.end(), version.rows.begin(), version.rows.end());
  }
  for (const auto& [id, more] : overflow_) rows.insert(rows.end(), more.begin(), more.end());
  std::erase(rows, kNoRow);
  return rows;
}

}  // namespace consim::sim
