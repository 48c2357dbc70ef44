// Parses a sweep file into its axes and arms, with source locations, before it is expanded to
// points.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/description/document.h"
#include "base/description/overrides.h"
#include "scenarios/config/halving.h"

namespace consim::scenarios {

// Names of sweep points, which are also their file names. They are readable, safe in any file
// system and shell, and stable as long as the point's own values don't change.
//
//   short_keys({"topology.family", "algorithm.gossip_rounds"})   // {"family", "gossip_rounds"}
//   point_name("ring", {"fraction=0.5", "seed=1"})               // "ring,fraction=0.5,seed=1"
//
// Numbers use their shortest representation, unsafe characters in strings become '_', and lists
// and tables are reduced to their values. A long name is truncated and ends in '~' and a hash.

/// Returns the shortest suffix of each dotted key that distinguishes it from the others. No suffix
/// begins with a list index.
std::vector<std::string> short_keys(const std::vector<std::string>& keys);

/// Returns a label of at most 60 characters from A-Z, a-z, 0-9, '.', '_', '+', '-' and '~'.
std::string value_label(const description::Value& value);

/// Joins the arm name and `parts` with commas. The result has at most 180 characters, so that
/// `NAME.h5.checkpoint` is still a valid file name.
std::string point_name(const std::string& arm, const std::vector<std::string>& parts);

inline constexpr const char* kArmNames =
    "a name of 1 to 60 letters, digits, '.', '_', '+' and '-' that begins with a letter or digit";
bool is_arm_name(const std::string& text);

/// A scenario key and the values to sweep over.
struct Axis {
  std::string key;
  description::Place place;  ///< source location of the key
  std::vector<description::Value> values;
};

/// A named variant of the scenario, with its own additional axes.
struct Arm {
  std::string name;
  description::Place place;
  std::vector<description::Change> set;
  std::vector<Axis> axes;
  std::vector<Axis> tuned;  ///< replace the sweep's tuned axes with the same keys
};

/// The [tune] table: a hyperparameter search that runs before the sweep's points.
struct Tuning {
  std::vector<description::Change> set;  ///< applied only to the trials
  std::vector<Axis> axes;                ///< the search grid
  Axis seeds;
  std::string value;  ///< name of the metric that trials are ranked by
  bool highest = true;
  Halving halving = {};
  description::Place halving_place = {};
};

struct SweepText {
  std::string base;
  description::Place base_place;
  std::vector<description::Change> set;
  std::vector<Axis> axes;
  std::vector<Arm> arms;  ///< a single unnamed arm if the file has none
  std::optional<Tuning> tuning;
};

/// Reads a sweep. Throws one InputError with all structural problems: unknown keys, empty
/// axes, duplicate values or names, and axes that overwrite what another axis or an arm sets.
SweepText parse_sweep(const description::Document& document);

/// Returns whether `outer` equals or contains `inner`: "phase" is above "phase.0.until".
bool is_above(const std::string& outer, const std::string& inner);

/// Returns whether two values are equal, treating 1 and 1.0 as the same.
bool same_value(const description::Value& a, const description::Value& b);

/// Returns the axes of an arm, outermost first: its own axes, then the sweep's axes for other keys,
/// and the seed last.
std::vector<const Axis*> axes_of(const SweepText& sweep, const Arm& arm);

/// Returns the tuned axes of an arm: its own, then the sweep's for keys that the arm doesn't set.
std::vector<const Axis*> tuned_axes(const SweepText& sweep, const Arm& arm);

}  // namespace consim::scenarios
