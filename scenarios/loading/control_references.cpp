#include "scenarios/loading/control_references.h"

#include <fmt/format.h>

#include <charconv>
#include <optional>
#include <string_view>
#include <utility>

#include "scenarios/config/scenario.h"

namespace consim::scenarios {

namespace {

std::string reference_path(const sim::FractionOfMax& control, const Scenario& scenario) {
  constexpr std::string_view kSeed = "{seed}";
  std::string path = control.reference;
  if (const std::size_t at = path.find(kSeed); at != std::string::npos)
    path.replace(at, kSeed.size(), fmt::format("{}", scenario.seed));
  return path;
}

// Returns `run` with all keys that don't affect training reset to their defaults.
RunConfig training_keys(const RunConfig& run) {
  RunConfig result;
  result.epochs = run.epochs;
  result.steps = run.steps;
  result.timing_only = run.timing_only;
  result.measures_all_steps = run.measures_all_steps;  // it changes the maximum distance
  return result;
}

// Sets keys to "auto" where their value amounts to the same.
void drop_idle_choices(Scenario& scenario) {
  if (scenario.optimizer.clip_norm == 0) scenario.optimizer.clip_after_average.reset();
  if (separates_clients(scenario)) return;
  const auto drop = [](sim::RoundConfig& round) {
    if (round.optimizer_state == sim::OptimizerState::kNode) round.optimizer_state.reset();
    if (round.average_buffers == false) round.average_buffers.reset();
  };
  drop(scenario.algorithm.round);
  for (Phase& phase : scenario.phase)
    if (phase.algorithm) drop(phase.algorithm->round);
}

// Returns the part of the scenario that determines the run up to the end of `phase`.
Scenario part_up_to(std::size_t phase, Scenario scenario) {
  scenario.name = "part";
  scenario.run = training_keys(scenario.run);
  scenario.output = {};
  drop_idle_choices(scenario);
  turn_off_control(scenario, phase);
  if (scenario.phase.empty()) return scenario;
  scenario.phase.resize(phase + 1);
  for (Phase& one : scenario.phase)
    if (!one.algorithm) one.algorithm = scenario.algorithm;
  scenario.algorithm = {};
  return scenario;
}

}  // namespace

std::vector<ControlReference> control_references(const Scenario& scenario) {
  std::vector<ControlReference> found;
  for (std::size_t i = 0; i < phases_run(scenario); ++i) {
    const auto* part = control_of(scenario, i).get<sim::FractionOfMax>();
    if (part == nullptr || part->fraction == 0) continue;
    found.push_back(
        {i, algorithm_key(scenario, i) + ".control.reference", reference_path(*part, scenario)});
  }
  return found;
}

void turn_off_control(Scenario& scenario, std::size_t phase) {
  if (scenario.phase.empty()) {
    scenario.algorithm.control = {};
    return;
  }
  AlgorithmConfig algorithm = algorithm_of(scenario, phase);
  algorithm.control = {};
  scenario.phase[phase].algorithm = std::move(algorithm);
}

std::vector<Difference> differences_up_to(std::size_t phase, const Scenario& reference,
                                          const Scenario& scenario) {
  const auto number = [](const Scenario& one) {
    return one.phase.empty() ? "none" : fmt::format("{}", one.phase.size());
  };
  if (reference.phase.empty() != scenario.phase.empty() ||
      (!scenario.phase.empty() && reference.phase.size() <= phase))
    return {{"number of phases", number(reference), number(scenario)}};
  return differences(part_up_to(phase, reference), part_up_to(phase, scenario));
}

std::vector<std::string> misfits(std::size_t phase, const Scenario& reference,
                                 const Scenario& scenario) {
  constexpr std::size_t kMaxListed = 8;
  const std::vector<Difference> unlike = differences_up_to(phase, reference, scenario);
  std::vector<std::string> found;
  for (const Difference& one : unlike) {
    if (found.size() == kMaxListed && unlike.size() > kMaxListed + 1) {
      found.push_back(fmt::format("{} more of its keys differ", unlike.size() - kMaxListed));
      break;
    }
    found.push_back(fmt::format("its {} is {}, not {}", one.key, one.first, one.second));
  }
  if (found.empty() && phases_run(reference) <= phase)
    found.push_back(fmt::format("it ends before phase {}", phase));
  return found;
}

namespace {

constexpr std::string_view kMark = ".pilot-";

/// A parsed pilot file name: "ring.pilot-1.h5" is {"ring", 1}.
struct PilotName {
  std::string run;
  std::size_t phase = 0;
};

std::optional<PilotName> pilot_name(const std::filesystem::path& file) {
  const std::string stem = file.stem().string();
  const std::size_t mark = stem.rfind(kMark);
  if (mark == std::string::npos || file.extension() != ".h5") return std::nullopt;
  PilotName name{.run = stem.substr(0, mark)};
  const char *const begin = stem.data() + mark + kMark.size(), *const end =
                                                                   stem.data() + stem.size();
  const auto [last, error] = std::from_chars(begin, end, name.phase);
  if (error != std::errc() || last != end) return std::nullopt;
  return name;
}

Scenario pilot_scenario(const Scenario& scenario, const Pilot& pilot) {
  const std::size_t phase = pilot.reference.phase;
  Scenario result = scenario;
  result.name = fmt::format("{}-pilot-{}", scenario.name, phase);
  result.run.stop_when = {};
  result.output.models = StoredModels::kNone;
  result.output.extendable = false;
  if (result.output.path) result.output.path = std::filesystem::absolute(pilot.output).string();
  turn_off_control(result, phase);
  if (!scenario.phase.empty()) result.run.end_after_phase = static_cast<std::int64_t>(phase);
  return result;
}

}  // namespace

std::filesystem::path pilot_path(const std::filesystem::path& output, std::size_t phase) {
  std::string name = (output.extension() == ".h5" ? output.stem() : output.filename()).string();
  if (const auto pilot = pilot_name(output); pilot && phase < pilot->phase) name = pilot->run;
  return output.parent_path() / fmt::format("{}{}{}.h5", name, kMark, phase);
}

bool is_pilot_path(const std::filesystem::path& file) { return pilot_name(file).has_value(); }

bool has_run(const std::filesystem::path& pilot) {
  const std::filesystem::path output = pilot.parent_path() / pilot_name(pilot)->run;
  std::error_code ignored;
  return std::filesystem::exists(output.string() + ".h5", ignored) ||
         std::filesystem::is_regular_file(output, ignored);
}

std::filesystem::path file_of(const ControlReference& reference,
                              const std::filesystem::path& output) {
  return reference.is_pilot() ? pilot_path(output, reference.phase)
                              : std::filesystem::path(reference.path);
}

std::string advice_to_remove(const std::filesystem::path& pilot) {
  return fmt::format("remove {} and its checkpoint, or choose another output", pilot.string());
}

std::vector<Pilot> pilots(const Scenario& scenario, const std::filesystem::path& output) {
  std::vector<Pilot> found;
  for (const ControlReference& reference : control_references(scenario)) {
    if (!reference.is_pilot()) continue;
    Pilot& pilot = found.emplace_back(Pilot{reference, {}, file_of(reference, output)});
    pilot.scenario = pilot_scenario(scenario, pilot);
  }
  return found;
}

}  // namespace consim::scenarios
