#include "scenarios/schema/secrets.h"

#include <fmt/format.h>

#include <algorithm>
#include <locale>
#include <string_view>
#include <utility>

#include "base/errors.h"
#include "base/option_names.h"
#include "scenarios/schema/scenario_schema.h"

namespace consim::scenarios {

using namespace description;

namespace {

constexpr std::string_view kSecretWords =
    " password passwd passphrase pwd secret secrets credential credentials auth authorization "
    "apikey accesskey secretkey apitoken authtoken accesstoken hftoken ";
// Any other "token" is a secret, but only these kinds of "key" are.
constexpr std::string_view kTokensOfModels =
    " bos eos eot eod eoi boi sos pad padding unk unknown sep separator cls class mask blank start "
    "begin end stop special image video audio prefix suffix prompt placeholder initializer think "
    "first last next target per max min num n ";
constexpr std::string_view kSecretKeys =
    " api access secret private auth license account app service subscription master encryption "
    "signing ssh hub hf wandb comet neptune openai anthropic gemini google azure aws ";
constexpr std::string_view kPlacesOfSecrets = " file path dir env name ";

// Splits "--hubToken", "HUB_TOKEN" and "hub.token" alike.
std::vector<std::string> words_of_name(std::string_view name) {
  std::vector<std::string> words = {"", ""};  // so that the last two exist
  for (std::size_t i = 0; i < name.size(); ++i) {
    if (!std::isalpha(name[i], std::locale::classic())) continue;
    if (i == 0 || !std::isalpha(name[i - 1], std::locale::classic()) ||
        (std::isupper(name[i], std::locale::classic()) &&
         std::islower(name[i - 1], std::locale::classic())))
      words.emplace_back();
    words.back() += std::tolower(name[i], std::locale::classic());
  }
  return words;
}

// A password can be a number, but a number under a name like `d_token` is a hyperparameter.
bool is_secret(std::string_view name, const std::string& value) {
  const std::vector<std::string> words = words_of_name(name);
  const auto has = [](std::string_view list, const std::string& word) {
    return list.find(" " + word + " ") != std::string_view::npos;
  };
  if (has(kSecretWords, words.back())) return true;
  if (value.find_first_not_of("0123456789+-.e[], ") == std::string::npos) return false;
  if (words.back() == "token") return !has(kTokensOfModels, words.end()[-2]);
  const auto is_credential = [&](const std::string& kind, const std::string& word) {
    return has(kSecretKeys, kind) && has(" key keys token tokens ", word);
  };
  return !has(kPlacesOfSecrets, words.back()) &&
         std::ranges::adjacent_find(words, is_credential) != words.end();
}

// Hides secrets, and lists them.
struct SecretHider {
  struct Found {
    std::string key, value;
  };
  std::vector<Found> found;

  // An empty text or a Boolean, as in `--use_auth_token True`, only switches something on or off.
  std::string hidden(const std::string& key, const std::string& text) {
    for (const char* flag : {"", "true", "True", "false", "False"})
      if (text == flag) return text;
    found.push_back({key, text});
    return kSecret;
  }

  // A word may have several assignments, as in "--model_args=name=gpt2,token=abc".
  void in_assignments(const std::string& key, std::string& word) {
    for (std::size_t begin = 0, at = 0; (at = word.find('=', begin)) != std::string::npos;
         begin = at + 1) {
      const std::size_t next = word.find('=', at + 1), comma = word.rfind(',', next);
      const bool has_next = next != std::string::npos && comma != std::string::npos && comma > at;
      const std::size_t size = (has_next ? comma : word.size()) - at - 1;
      if (is_secret(word.substr(begin, at - begin), word.substr(at + 1, size)))
        word.replace(at + 1, size, hidden(key, word.substr(at + 1, size)));
    }
  }

  void in_words(const std::string& key, Array& words) {
    std::string option;  // the previous word, if this one may be its value
    for (std::size_t i = 0; i < words.size(); ++i) {
      auto* word = words[i].get<std::string>();
      const std::string name = std::exchange(option, "");
      if (word == nullptr) continue;
      if (!word->starts_with("--") && is_secret(name, *word))
        *word = hidden(fmt::format("{}.{}", key, i), *word);
      else if (word->find('=') != std::string::npos)
        in_assignments(fmt::format("{}.{}", key, i), *word);
      else if (word->starts_with('-'))
        option = *word;
    }
  }

  void in(const std::string& key, Value& value) {
    if (Table* table = value.get<Table>()) {
      for (Entry& entry : table->entries)
        in(key.empty() ? entry.key : key + "." + entry.key, entry.value);
      return;
    }
    const bool is_named = key.starts_with("params.") || key.starts_with("script.options.");
    if (!is_named && !key.starts_with("script.arguments")) return;
    auto* text = value.get<std::string>();
    const std::string whole = text != nullptr ? *text : print_value(value);
    if (is_named && value.get<bool>() == nullptr && is_secret(key, whole))
      value.data = hidden(key, whole);
    else if (text != nullptr)
      in_assignments(key, *text);
    else if (Array* words = value.get<Array>())
      in_words(key, *words);
  }
};

std::vector<SecretHider::Found> secrets_in(const Scenario& scenario) {
  if (!scenario.script && scenario.params.empty()) return {};
  SecretHider hider;
  Value root = scenario_format().write(scenario);
  hider.in("", root);
  return hider.found;
}

}  // namespace

Value without_secrets(const std::string& key, Value value) {
  SecretHider().in(key, value);
  return value;
}

Scenario without_secrets(Scenario scenario) {
  for (auto& [name, text] : scenario.params)
    text =
        print_value(without_secrets(fmt::format("params.{}", name), parse_value(text, {}).value()));
  if (!scenario.script) return scenario;
  const Value root = without_secrets("", scenario_format().write(scenario));
  for (std::size_t i = 0; i < scenario.script->arguments.size(); ++i)
    scenario.script->arguments[i] =
        *find_value(root, fmt::format("script.arguments.{}", i))->get<std::string>();
  for (auto& [name, option] : scenario.script->options)
    if (const auto* text =
            find_value(root, "script.options")->get<Table>()->find(name)->value.get<std::string>())
      option = *text;
  return scenario;
}

std::string without_secrets(std::string text, const Scenario& scenario) {
  constexpr std::size_t kShortest = 4;  // shorter texts occur in any message
  for (const auto& [key, secret] : secrets_in(scenario))
    for (std::size_t at = 0;
         secret.size() >= kShortest && (at = text.find(secret, at)) != std::string::npos;
         at += std::string_view(kSecret).size())
      text.replace(at, secret.size(), kSecret);
  return text;
}

std::vector<std::string> overrides_with_secrets(const Scenario& scenario) {
  std::vector<std::string> overrides;
  if (secrets_in(scenario).empty()) return overrides;
  const Value root = scenario_format().write(scenario);
  for (const std::string key : {"script.arguments", "script.options", "params"})
    if (const Value* value = find_value(root, key))
      overrides.push_back(key + "=" + print_value(*value));
  return overrides;
}

void require_secrets(const Scenario& scenario) {
  base::AllProblems problems;
  for (const auto& [key, secret] : secrets_in(scenario)) {
    if (secret != kSecret) continue;
    const std::string stored = print_value(*find_value(scenario_format().write(scenario), key));
    const std::string command = fmt::format("--set '{}={}'", key, stored);
    const std::string python = fmt::format("set={{\"{}\": {}}}", key, stored);
    problems.add(
        {.key = key,
         .what = "has a secret, which consim doesn't store",
         .allowed = fmt::format("pass {}, with its value instead of {}",
                                base::spelled({command.c_str(), python.c_str()}), kSecret)});
  }
  problems.throw_if_any();
}

}  // namespace consim::scenarios
