#include "sim/learning/learner/rounds.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace consim::sim {

Rounds::Rounds(Config config) : config_(std::move(config)), first_{0} {
  const std::vector<Span>& spans = config_.spans;
  CONSIM_ASSERT(!spans.empty() && spans.front().start == 0, spans.size());
  for (std::size_t i = 0; i + 1 < spans.size(); ++i)
    first_.push_back(first_.back() + (spans[i + 1].start - spans[i].start - 1) / spans[i].length +
                     1);
}

std::size_t Rounds::span_of(std::int64_t step) const {
  const auto next = std::ranges::upper_bound(config_.spans, step, {}, &Span::start);
  return static_cast<std::size_t>(next - config_.spans.begin()) - 1;
}

Rounds::Round Rounds::at(std::int64_t step) const {
  const std::size_t i = span_of(step);
  const Span& span = config_.spans[i];
  const std::int64_t before = (step - span.start) / span.length;
  const std::int64_t begin = span.start + before * span.length;
  std::int64_t end = begin + span.length;
  if (i + 1 < config_.spans.size()) end = std::min(end, config_.spans[i + 1].start);
  if (step < config_.steps) end = std::min(end, config_.steps);
  return {first_[i] + before, begin, end};
}

double Rounds::completed(std::int64_t steps) const {
  if (steps == 0) return 0;
  const auto [number, begin, end] = at(steps - 1);
  const std::int64_t length = steps == end ? end - begin : config_.spans[span_of(begin)].length;
  return static_cast<double>(number) +
         static_cast<double>(steps - begin) / static_cast<double>(length);
}

Turn Rounds::turn(base::NodeId client, std::int64_t step) const {
  const Round round = at(step);
  const auto place = static_cast<std::size_t>(client);
  Turn turn{client, config_.samples.empty() ? 0 : config_.samples.at(place),
            round.end - round.begin, step - round.begin};
  if (config_.batches.empty()) return turn;
  const std::int64_t epoch = config_.steps_per_epoch, batches = config_.batches.at(place);
  for (std::int64_t* steps : {&turn.steps, &turn.done})
    *steps = *steps / epoch * batches + std::min(*steps % epoch, batches);
  return turn;
}

bool Rounds::skips(base::NodeId node, std::int64_t step) const {
  return !config_.batches.empty() &&
         step % config_.steps_per_epoch >=
             config_.batches[static_cast<std::size_t>(client(node, step))];
}

double Rounds::weight(base::NodeId node, std::int64_t step) const {
  if (!config_.spans[span_of(step)].weights_by_samples) return 1;
  return static_cast<double>(config_.samples[static_cast<std::size_t>(client(node, step))]);
}

std::vector<Participant> Rounds::participants(std::int64_t step) const {
  std::vector<Participant> all;
  double total = 0;
  for (const base::NodeId node : config_.members.at(step)) {
    all.push_back({turn(client(node, step), step), weight(node, step)});
    total += all.back().share;
  }
  for (Participant& one : all) one.share /= total;
  return all;
}

void Rounds::for_each_turn(std::int64_t steps,
                           const std::function<void(std::int64_t, base::NodeId)>& visit) const {
  for (std::int64_t step = 0; step < steps;) {
    for (const base::NodeId node : config_.members.at(step)) visit(step, client(node, step));
    step = at(step).end;
  }
}

}  // namespace consim::sim
