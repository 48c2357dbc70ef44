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

bool PrivateState::has(const ParameterBlock& block) const {
  const std::size_t type = block.name.find('@');
  if (has_attributes() && type != std::string::npos) return true;
  return !tensors.empty() && DeclaredSize{.include = tensors}.selects(block.name.substr(0, type));
}

PrivateColumns private_columns(const PrivateState& state, const ParameterLayout& layout) {
  const auto among = [&](const std::vector<ParameterBlock>& blocks) {
    std::vector<ColumnRange> ranges;
    for (const ParameterBlock& block : blocks)
      if (state.has(block)) ranges.push_back({block.offset, block.offset + block.size});
    return ranges;
  };
  return {among(layout.blocks), among(layout.buffer_blocks), state.has_attributes()};
}

std::int64_t width_of(std::span<const ColumnRange> ranges) {
  std::int64_t width = 0;
  for (const ColumnRange& range : ranges) width += range.end - range.begin;
  return width;
}

}  // namespace consim::sim
