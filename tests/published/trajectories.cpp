// trajectories FOLDER: runs each scenario of the folder, which must train quadratic functions, and
// writes what a recursion needs to be compared with it:
//
//   NAME.run       doubles: the learning rates of the steps, then matrices of nodes × numbers: the
//                  nodes' minima, where they begin, and where they are after each step; NaN if a
//                  node begins no other step then
//   NAME.events    of algorithms whose nodes never wait, in place of the steps: for each thing that
//                  happens to a node its number, what it is (0: a step begins, 1: its gradient is
//                  there, 2: a message is, 3: a mean is), the other node, step and round, and the
//                  node's parameters before it. The other node is the one that a message comes from
//                  or goes to; else −1, or −2 − r where the node joins mean r
//   NAME.fragments doubles: the fragment that each parameter has been drawn for
//   NAME.refused   in place of both: why the scenario isn't allowed
//
// trajectories: prints the kinds of algorithms, one a line.
#include <array>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <limits>
#include <span>

#include "base/description/tagged.h"
#include "base/errors.h"
#include "models/quadratic.h"
#include "run/assembly/assemble.h"
#include "scenarios/loading/load.h"
#include "sim/algorithms/list.h"
#include "sim/kernel/engine.h"
#include "sim/learning/operations/random_fragments.h"

namespace consim {
namespace {

namespace fs = std::filesystem;

/// The algorithm itself. It keeps what each node has at the end of a step. Later, that may be
/// changed to where the next gradient is taken. Of asynchronous ones it keeps what happens.
class Watched final : public sim::Algorithm, public sim::Observer {
 public:
  using Parameters = std::vector<std::vector<double>>;  ///< by node

  Watched(sim::Algorithm& algorithm, sim::Swarm& swarm, int nodes)
      : algorithm_(algorithm),
        swarm_(swarm),
        after_(algorithm.steps().end + 1, Parameters(static_cast<std::size_t>(nodes))) {}

  /// By the number of steps that are done.
  const std::vector<Parameters>& after() const { return after_; }

  sim::StepRange steps() const override { return algorithm_.steps(); }
  bool asynchronous() const override { return algorithm_.asynchronous(); }
  sim::VariableSet variables() const override { return algorithm_.variables(); }
  const std::vector<double>& events() const { return events_; }
  void begin_step(sim::NodeId node, std::uint32_t step, sim::Outbox& outbox) override {
    if (!asynchronous()) {
      keep(node, step);
      algorithm_.begin_step(node, step, outbox);
      return;
    }
    const std::vector<double> x = swarm_.values(node, sim::kModel);
    algorithm_.begin_step(node, step, outbox);
    int to = -1;
    for (const sim::Intent& intent : outbox.intents())
      if (const auto* send = std::get_if<sim::Send>(&intent))
        to = send->to;
      else if (const auto* join = std::get_if<sim::Join>(&intent); join && join->quorum > 0)
        to = -2 - static_cast<int>(join->tag.step);
    record({node, 0, to, step, 0}, x);
  }
  void on(sim::NodeId node, const sim::Payload& event, sim::Outbox& outbox) override {
    if (asynchronous()) {
      const std::vector<double> x = swarm_.values(node, sim::kModel);
      if (const auto* message = std::get_if<sim::MessageReceived>(&event))
        record({node, 2, message->from, message->tag.step,
                sim::number_in_step(message->kind, message->tag.round)},
               x);
      else if (const auto* done = std::get_if<sim::CollectiveDone>(&event))
        record({node, 3, -1, done->tag.step, done->kind == sim::EventKind::kQuorum ? 0 : 1}, x);
      else
        record({node, 1, -1, std::get<sim::ComputeDone>(event).step, 0}, x);
    }
    algorithm_.on(node, event, outbox);
  }
  sim::Decision decide(sim::Tag tag, const sim::Measurement& measured) override {
    return algorithm_.decide(tag, measured);
  }
  void has_begun(sim::Tag tag) override { algorithm_.has_begun(tag); }
  void save(base::Saver& saver) override { algorithm_.save(saver); }
  void load(base::Loader& loader) override { algorithm_.load(loader); }

  bool on_step_end(const sim::StepEnd& end) override {
    swarm_.measure(end.step);
    const std::uint32_t done = end.step + 1;
    if (!asynchronous() && done == steps().end)
      for (sim::NodeId node = 0; node < std::ssize(after_[done]); ++node) keep(node, done);
    return false;
  }

 private:
  /// Node, kind, other node, step and round.
  void record(std::array<std::int64_t, 5> what, const std::vector<double>& x) {
    events_.insert(events_.end(), what.begin(), what.end());
    events_.insert(events_.end(), x.begin(), x.end());
  }
  void keep(sim::NodeId node, std::uint32_t done) {
    after_[done][static_cast<std::size_t>(node)] = swarm_.values(node, sim::kModel);
  }

  sim::Algorithm& algorithm_;
  sim::Swarm& swarm_;
  std::vector<Parameters> after_;
  std::vector<double> events_;
};

void write(std::ofstream& file, std::span<const double> numbers) {
  file.write(reinterpret_cast<const char*>(numbers.data()),
             static_cast<std::streamsize>(numbers.size_bytes()));
}

void train(const fs::path& path) {
  const scenarios::Scenario scenario = scenarios::load_scenario(path);
  const run::Assembly parts = run::assemble(scenario);
  sim::Variables variables;
  const auto algorithm = run::make_algorithm(parts, variables);
  const auto swarm = run::make_swarm(scenario, parts, variables, 1);
  Watched watched(*algorithm, *swarm, parts.machine.cluster.nodes);
  Watched::Parameters start;
  for (sim::NodeId node = 0; node < parts.machine.cluster.nodes; ++node)
    start.push_back(swarm->values(node, sim::kModel));
  sim::Engine engine(parts.machine.cluster, {watched, swarm.get(), watched, nullptr,
                                             run::message_sizes(parts, variables)});
  engine.start();
  engine.run();

  const auto drawn =
      sim::random_fragments(parts.machine.learner->layout(),
                            sim::first_fragment(scenario.algorithm.rule).count, scenario.seed);
  std::ofstream fragments(fs::path(path).replace_extension("fragments"), std::ios::binary);
  write(fragments, std::vector<double>(drawn.begin(), drawn.end()));
  std::ofstream file(fs::path(path).replace_extension("run"), std::ios::binary);
  for (std::int64_t step = 0; step < parts.plan.steps; ++step)
    write(file, std::array{parts.learning_rate.at(step)});
  const auto& learner = dynamic_cast<const models::Quadratic&>(*parts.machine.learner);
  for (sim::NodeId node = 0; node < parts.machine.cluster.nodes; ++node)
    write(file, learner.minimum(node));
  for (const std::vector<double>& row : start) write(file, row);
  if (algorithm->asynchronous()) {
    std::ofstream events(fs::path(path).replace_extension("events"), std::ios::binary);
    write(events, watched.events());
    return;
  }
  const std::vector<double> absent(start.front().size(), std::numeric_limits<double>::quiet_NaN());
  for (std::size_t done = 1; done < watched.after().size(); ++done)
    for (const std::vector<double>& row : watched.after()[done])
      write(file, row.empty() ? absent : row);
}

}  // namespace
}  // namespace consim

int main(int count, char** arguments) {
  namespace fs = std::filesystem;
  if (count == 1) {
    []<class... Config>(std::type_identity<std::variant<Config...>>) {
      ((std::cout << Config::part().name << '\n'), ...);
    }(std::type_identity<consim::sim::RuleConfig::Variant>());
    return 0;
  }
  for (const fs::directory_entry& entry : fs::directory_iterator(arguments[1])) {
    if (entry.path().extension() != ".toml") continue;
    try {
      consim::train(entry.path());
    } catch (const consim::base::InputError& error) {
      std::ofstream(fs::path(entry.path()).replace_extension("refused")) << error.what() << '\n';
    }
  }
}
