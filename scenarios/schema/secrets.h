// Keeps passwords, tokens and API keys out of everything that consim writes.
//
//   // script.arguments = ["--hub_token", "hf_abc", "--max_tokens=8"]
//   to_toml(without_secrets(scenario));     // ["--hub_token", "<secret>", "--max_tokens=8"]
//
// A secret is the value of an entry of `params` or `script.options`, or of `--name value` or
// `name=value` within these or `script.arguments`, if the words of its name mark it as one.
// Secrets don't identify a run: loading/load.h compares and shows scenarios without them.
#pragma once

#include <string>
#include <vector>

#include "base/description/document.h"
#include "scenarios/config/scenario.h"

namespace consim::scenarios {

/// The text that replaces a secret. python/consim/context.py knows it too.
inline constexpr const char* kSecret = "<secret>";

Scenario without_secrets(Scenario scenario);
/// Returns the value of `key` without its secrets. The key of a whole scenario is "".
description::Value without_secrets(const std::string& key, description::Value value);
/// Returns a message, such as a traceback, without the scenario's secrets.
std::string without_secrets(std::string text, const Scenario& scenario);

/// Returns the overrides that restore the secrets of without_secrets(scenario).
std::vector<std::string> overrides_with_secrets(const Scenario& scenario);
/// Throws InputError for each secret that the scenario lacks, because it is a stored one.
void require_secrets(const Scenario& scenario);

}  // namespace consim::scenarios
