#include "sim/learning/operations/private_state.h"

#include "base/description/fields.h"
#include "sim/learning/operations/compression.h"

namespace consim::sim {

description::Format<PrivateState> PrivateState::format() {
  using namespace description;
  const auto owner = choice<Owner>({{"node", Owner::kNode}, {"client", Owner::kClient}});
  Fields<PrivateState> fields;
  fields
      .add(&PrivateState::tensors, list_of(any_text()),
           {.name = "tensors",
            .doc = "names of the private parameters and buffers, in which `*` stands for any text; "
                   "they are neither sent nor averaged"})
      .add(
          &PrivateState::attributes, optional(owner, "that of `owner`"),
          {.name = "attributes",
           .doc = "owner of all else that training changes in a custom model, such as a counter or "
                  "a copy of an earlier model"})
      .add(&PrivateState::owner, owner,
           {.name = "owner",
            .doc = "with client sampling, the owner of the optimizer's state, the buffers, the "
                   "attributes and the stragglers' speeds, unless their own keys say otherwise; "
                   "`client`: no client inherits another's; `node`: they stay on the node"});
  return table(fields);
}

// In the row of buffers, the name of a value that isn't a plain tensor ends with '@' and its type.
bool PrivateState::has(const ParameterBlock& block) const {
  return !tensors.empty() &&
         DeclaredSize{.include = tensors}.selects(block.name.substr(0, block.name.find('@')));
}

PrivateColumns private_columns(const PrivateState& state, const ParameterLayout& layout) {
  PrivateColumns columns{.has_attributes = state.has_attributes()};
  for (const ParameterBlock& block : layout.blocks)
    if (state.has(block)) columns.parameters.push_back({block.offset, block.offset + block.size});
  for (std::size_t i = 0; i < layout.buffer_blocks.size(); ++i) {
    const ParameterBlock& block = layout.buffer_blocks[i];
    const ColumnRange range{block.offset, block.offset + block.size};
    const bool is_listed = state.has(block), is_typed = block.name.contains('@');
    const bool is_private = is_listed || layout.owner_of(i) == StateOwner::kClient;
    if (is_private) columns.buffers.push_back(range);
    if (is_private || layout.owner_of(i) == StateOwner::kNode)
      columns.unsent_buffers.push_back(range);
    if (is_listed || (state.has_attributes() && is_typed)) columns.former_buffers.push_back(range);
  }
  return columns;
}

std::int64_t width_of(std::span<const ColumnRange> ranges) {
  std::int64_t width = 0;
  for (const ColumnRange& range : ranges) width += range.end - range.begin;
  return width;
}

}  // namespace consim::sim
