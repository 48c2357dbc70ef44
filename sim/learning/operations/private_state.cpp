#include "sim/learning/operations/private_state.h"

#include "base/description/fields.h"
#include "sim/learning/operations/compression.h"

namespace consim::sim {

description::Format<PrivateState> PrivateState::format() {
  using namespace description;
  Fields<PrivateState> fields;
  fields
      .add(&PrivateState::tensors, list_of(any_text()),
           {.name = "tensors",
            .doc = "names of the private parameters and buffers, in which `*` stands for any text; "
                   "they are neither sent nor averaged"})
      .add(
          &PrivateState::attributes,
          optional(choice<Owner>({{"node", Owner::kNode}, {"client", Owner::kClient}}),
                   "the node's, with a note"),
          {.name = "attributes",
           .doc = "owner of all else that training changes in a custom model, such as a counter or "
                  "a copy of an earlier model"});
  return table(fields);
}

// In the row of buffers, the name of a value that isn't a plain tensor ends with '@' and its type.
bool PrivateState::has(const ParameterBlock& block) const {
  if (block.owner == StateOwner::kClient) return true;
  return !tensors.empty() &&
         DeclaredSize{.include = tensors}.selects(block.name.substr(0, block.name.find('@')));
}

PrivateColumns private_columns(const PrivateState& state, const ParameterLayout& layout) {
  const auto among = [](const std::vector<ParameterBlock>& blocks, const auto& is_selected) {
    std::vector<ColumnRange> ranges;
    for (const ParameterBlock& block : blocks)
      if (is_selected(block)) ranges.push_back({block.offset, block.offset + block.size});
    return ranges;
  };
  const auto is_private = [&](const ParameterBlock& block) { return state.has(block); };
  const auto is_unsent = [&](const ParameterBlock& block) {
    return state.has(block) || block.owner == StateOwner::kNode;
  };
  const auto was_private = [&](const ParameterBlock& block) {
    return state.has({block.name, {}}) ||
           (state.has_attributes() && block.name.find('@') != std::string::npos);
  };
  return {among(layout.blocks, is_private), among(layout.buffer_blocks, is_private),
          state.has_attributes(), among(layout.buffer_blocks, is_unsent),
          among(layout.buffer_blocks, was_private)};
}

std::int64_t width_of(std::span<const ColumnRange> ranges) {
  std::int64_t width = 0;
  for (const ColumnRange& range : ranges) width += range.end - range.begin;
  return width;
}

}  // namespace consim::sim
