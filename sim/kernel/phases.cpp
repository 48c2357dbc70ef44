#include "sim/kernel/phases.h"

#include <algorithm>

namespace consim::sim {
namespace {

std::uint32_t step_of(const Payload& event) {
  if (const auto* done = std::get_if<ComputeDone>(&event)) return done->step;
  if (const auto* message = std::get_if<MessageReceived>(&event)) return message->tag.step;
  return std::get<CollectiveDone>(event).tag.step;
}

}  // namespace

Phases::Phases(Algorithms algorithms, std::function<Algorithms()> separate_phases)
    : separate_phases_(std::move(separate_phases)) {
  set_algorithms(std::move(algorithms));
}

void Phases::set_algorithms(Algorithms algorithms) {
  algorithms_ = std::move(algorithms);
  begins_.clear();
  CONSIM_ASSERT(!algorithms_.empty());
  std::uint32_t next = 0;
  for (const auto& algorithm : algorithms_) {
    const auto [begin, end] = algorithm->steps();
    CONSIM_ASSERT(begin == next && end > begin, begin, end, next);
    CONSIM_ASSERT(algorithms_.size() == 1 || !algorithm->asynchronous(), algorithms_.size());
    begins_.push_back(begin);
    next = end;
  }
}

void Phases::begin_step(NodeId node, std::uint32_t step, Outbox& outbox) {
  const std::size_t phase = phase_of(step);
  Algorithm& algorithm = *algorithms_[phase];
  if (phase > 0 && step == begins_[phase]) {
    const VariableSet kept = algorithm.taken_over();
    algorithms_[phase - 1]->variables().for_each([&](Variable variable) {
      if (!kept.has(variable)) outbox.zero(variable);
    });
  }
  begun_ = std::max(begun_, phase + 1);
  algorithm.begin_step(node, step, outbox);
}

void Phases::on(NodeId node, const Payload& event, Outbox& outbox) {
  const std::size_t phase = algorithms_.size() == 1 ? 0 : phase_of(step_of(event));
  algorithms_[phase]->on(node, event, outbox);
}

Decision Phases::decide(Tag tag, const Measurement& measured) {
  return algorithms_[phase_of(tag.step)]->decide(tag, measured);
}

void Phases::save(base::Saver& saver) {
  saver.since(6, are_separate_);
  saver(begun_);
  for (std::size_t i = 0; i < begun_; ++i) algorithms_[i]->save(saver);
}

void Phases::load(base::Loader& loader) {
  are_separate_ = true;  // in a run that began before format 6
  loader.since(6, are_separate_);
  if (are_separate_ && separate_phases_) set_algorithms(separate_phases_());
  loader(begun_);
  base::require_loaded(begun_ >= 1 && begun_ <= algorithms_.size(),
                       "invalid number of started phases");
  for (std::size_t i = 0; i < begun_; ++i) algorithms_[i]->load(loader);
}

}  // namespace consim::sim
