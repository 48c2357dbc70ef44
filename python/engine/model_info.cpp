#include "python/engine/model_info.h"

#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>

#include "sim/learning/learner/rounds.h"

namespace consim::python {
namespace {

void bind_rounds(nb::module_& module) {
  using namespace nb::literals;
  using sim::Rounds;
  using sim::Turn;
  nb::class_<Turn>(module, "Turn", "A client's part in a round.")
      .def_ro("client", &Turn::client, "Index of the client, from 0.")
      .def_ro("samples", &Turn::samples, "Size of the client's training set.")
      .def_ro("round_steps", &Turn::steps, "Number of the client's local steps in the round.")
      .def_ro("round_step", &Turn::done, "Number of those that precede the current step.");
  nb::class_<sim::Participant, Turn>(module, "Participant", "A client of `Step.participants`.")
      .def_ro("share", &sim::Participant::share, "The client's weight in an exact average.");
  const auto first_round_of = [](const Rounds& rounds, const std::vector<int>& clients) {
    std::pair<std::int64_t, int> first{-1, -1};
    rounds.for_each_turn(rounds.config().steps, [&](std::int64_t step, int client) {
      if (first.first < 0 && std::ranges::binary_search(clients, client))
        first = {rounds.at(step).number, client};
    });
    return first;
  };
  nb::class_<Rounds>(module, "Rounds", "The rounds of a run: sim/learning/learner/rounds.h.")
      .def_prop_ro("samples", [](const Rounds& rounds) { return rounds.config().samples; })
      .def("client", &Rounds::client, "node"_a, "step"_a)
      .def("turn", &Rounds::turn, "client"_a, "step"_a)
      .def(
          "at",
          [](const Rounds& rounds, std::int64_t step) {
            return std::pair(rounds.at(step).number, step - rounds.at(step).begin);
          },
          "step"_a, "Returns the step's round, and the number of that round's steps before it.")
      .def(
          "length",
          [](const Rounds& rounds, std::int64_t step) {
            return rounds.at(step).end - rounds.at(step).begin;
          },
          "step"_a, "Returns the number of steps in the step's round.")
      .def_prop_ro(
          "steps", [](const Rounds& rounds) { return rounds.config().steps; },
          "The number of steps in the run.")
      .def_prop_ro(
          "nodes", [](const Rounds& rounds) { return rounds.config().members.count(0); },
          "The number of nodes that train in the first step.")
      .def("first_round_of", first_round_of, "clients"_a,
           "Returns the first round of any of these ascending clients, and that client; or -1.");
}

}  // namespace

void bind_model_info(nb::module_& module) {
  using namespace nb::literals;
  using Count = std::int64_t;
  using Counts = ModelInfo::Array<Count>;
  using Shapes = ModelInfo::Shapes;
  using Text = std::string;
  using Values = std::vector<double>;
  nb::class_<ModelInfo>(module, "ModelInfo", "The facts that python/engine/model_info.h lists.")
      .def(nb::init<Shapes, Shapes, ModelInfo::Aliases, ModelInfo::Array<float>, bool,
                    std::vector<Text>, Count, Count, ModelInfo::Array<std::int32_t>, Counts, Counts,
                    std::vector<Count>, Count, bool, Values, Values, Text, Text, Text, bool, int,
                    bool, bool, bool, Count, std::vector<int>, bool, Count>(),
           nb::kw_only(), "parameters"_a, "buffers"_a, "aliases"_a, "initial_buffers"_a,
           "translates"_a, "metric_names"_a, "train_samples"_a, "test_samples"_a, "labels"_a,
           "node_samples"_a, "local_samples"_a, "input_shape"_a, "outputs"_a, "is_text"_a,
           "input_mean"_a, "input_deviation"_a, "device"_a, "library"_a, "numerics"_a,
           "in_processes"_a, "most_workers"_a, "reads_in_order"_a, "maps_rows"_a,
           "moves_gradients"_a, "output_bytes"_a, "buffer_owners"_a, "has_round_hooks"_a,
           "buffer_bytes"_a);
  bind_rounds(module);
}

}  // namespace consim::python
