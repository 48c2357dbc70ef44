#include "sim/cluster/link_names.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/c_locale.h"
#include "base/names.h"
#include "base/text_table.h"

namespace consim::sim {
namespace {

using LinkEnds = std::vector<LinkEnd>;

// Returns the text after a leading word and its blank or underscore, ignoring letter case.
std::optional<std::string_view> after_word(std::string_view text, std::string_view word) {
  if (base::lowercase(text.substr(0, word.size())) != word) return std::nullopt;
  text.remove_prefix(word.size());
  if (text.empty() || ('0' <= text[0] && text[0] <= '9')) return text;
  if (text[0] != ' ' && text[0] != '_') return std::nullopt;
  return base::trimmed(text.substr(1));
}

std::optional<int> end_number(std::string_view text) {
  return text.starts_with('-') ? std::nullopt : base::parse_number<int>(text);
}

// Returns every way to read a text as two ends, since their names may contain dashes and blanks.
std::vector<std::pair<std::string_view, std::string_view>> two_ends(std::string_view text) {
  std::vector<std::pair<std::string_view, std::string_view>> found;
  const std::string lower = base::lowercase(text);
  for (const std::string_view sign : {"–", "—", "-", "--", "<->", "↔", ",", "/", " and ", " "})
    for (std::size_t at = 0; (at = lower.find(sign, at + 1)) != std::string::npos;)
      found.emplace_back(base::trimmed(text.substr(0, at)),
                         base::trimmed(text.substr(at + sign.size())));
  return found;
}

class LinkFinder {
 public:
  LinkFinder(const Fabric& fabric, const std::vector<int>& hosts)
      : fabric_(fabric),
        hosts_(hosts),
        main_kind_(fabric.regions > 0       ? "region"
                   : fabric.in_file.empty() ? "host"
                                            : "vertex") {}

  // A lone number could be that of a link as well as that of an end.
  void read(std::string_view text) {
    if (!end_number(text))
      for (const LinkEnd& end : ends(text)) single_.push_back(end);
    for (const auto& [one, other] : two_ends(text))
      for (const LinkEnd& first : ends(one))
        for (const LinkEnd& second : ends(other)) pairs_.emplace_back(first, second);
    if (const auto region = after_word(text, "within"))
      for (const LinkEnd& end : ends(*region)) pairs_.emplace_back(end, end);
    for (const char* word : {"the", "link", "links", "between", "regions"})
      if (const auto rest = after_word(text, word); rest && !end_number(*rest)) read(*rest);
  }

  std::vector<int> links() const {
    std::vector<int> found;
    for (int link = 0; link < std::ssize(fabric_.cables); ++link) {
      const auto [one, other] = ends_of(fabric_, link);
      const bool is_meant = std::ranges::count(pairs_, std::pair(one, other)) > 0 ||
                            std::ranges::count(pairs_, std::pair(other, one)) > 0 ||
                            std::ranges::count(single_, one) > 0 ||
                            (one.kind != "gpu" && std::ranges::count(single_, other) > 0);
      if (is_meant && cables_of(fabric_, link)[1] >= link) found.push_back(link);
    }
    return found;
  }

 private:
  // Returns the regions or vertices with this name, or else those that differ only in letter case.
  LinkEnds by_name(std::string_view name) const {
    const std::vector<std::string>& names = fabric_.names;
    if (const auto number = end_number(name); number && names.empty())
      return {{main_kind_, *number}};
    if (const auto exact = std::ranges::find(names, name); exact != names.end())
      return {{main_kind_, static_cast<int>(exact - names.begin())}};
    LinkEnds found;
    const std::string key = base::folded_name(name);
    for (std::size_t i = 0; i < names.size(); ++i)
      if (base::folded_name(names[i]) == key) found.push_back({main_kind_, static_cast<int>(i)});
    return found;
  }

  LinkEnds by_number(std::string_view text) const {
    constexpr std::pair<std::string_view, std::string_view> kWords[] = {
        {"host", "host"},   {"switch", "switch"}, {"leaf", "switch"},
        {"spine", "spine"}, {"store", "store"},   {"gpu", "gpu"}};
    const auto number_after = [&](std::string_view word) {
      return end_number(after_word(text, word).value_or(""));
    };
    for (const auto& [word, kind] : kWords)
      if (const auto number = number_after(word)) return {{kind, *number}};
    if (base::lowercase(text) == "store") return {{"store", 0}};
    // With servers, a node may mean a GPU or a machine.
    const std::optional<int> number = number_after(fabric_.gpus > 1 ? "server" : "node");
    if (!number || (!hosts_.empty() && *number >= std::ssize(hosts_))) return {};
    return {{"host", hosts_.empty() ? *number : hosts_[static_cast<std::size_t>(*number)]}};
  }

  LinkEnds ends(std::string_view text) const {
    LinkEnds found = by_name(text);
    if (const auto name = after_word(text, main_kind_); name && found.empty())
      found = by_name(*name);
    return found.empty() ? by_number(text) : found;
  }

  const Fabric& fabric_;
  const std::vector<int>& hosts_;
  std::string_view main_kind_;  // of an end that is given without its kind
  LinkEnds single_;
  std::vector<std::pair<LinkEnd, LinkEnd>> pairs_;
};

}  // namespace

std::string end_name(const LinkEnd& end, const std::vector<std::string>& names) {
  if (end.kind == "server") return "parameter server";
  if ((end.kind == "region" || end.kind == "vertex") && end.number >= 0 &&
      end.number < std::ssize(names))
    return fmt::format("{} {}", end.kind, names[static_cast<std::size_t>(end.number)]);
  return fmt::format("{} {}", end.kind, end.number);
}

std::string link_name(const std::string& one_end, const std::string& other_end,
                      std::string_view dash) {
  return one_end == other_end ? "the links within " + one_end
                              : fmt::format("{} {} {}", one_end, dash, other_end);
}

std::string link_name(const Fabric& fabric, int link, std::string_view dash) {
  const auto [one, other] = ends_of(fabric, std::ranges::min(cables_of(fabric, link)));
  return link_name(end_name(one, fabric.names), end_name(other, fabric.names), dash);
}

std::vector<int> links_named(const Fabric& fabric, const std::vector<int>& hosts,
                             std::string_view text) {
  LinkFinder finder(fabric, hosts);
  finder.read(base::trimmed(text));
  std::vector<int> links = finder.links();
  for (const int link : links)
    if (link_name(fabric, link) == text || link_name(fabric, link, "-") == text) return {link};
  return links;
}

bool names_server_link(std::string_view text) {
  const auto is_server = [](std::string_view end) {
    const std::string name = base::lowercase(after_word(end, "the").value_or(end));
    return name == "parameter server" || name == "parameter_server" || name == "server";
  };
  const auto is_switch = [](std::string_view end) { return after_word(end, "switch") == "0"; };
  for (const auto& [one, other] : two_ends(text))
    if ((is_server(one) && is_switch(other)) || (is_switch(one) && is_server(other))) return true;
  return is_server(base::trimmed(text));
}

}  // namespace consim::sim
