#include "sim/cluster/link_changes.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>

#include "base/description/fields.h"
#include "base/errors.h"
#include "sim/cluster/link_names.h"
#include "sim/cluster/links.h"

namespace consim::sim {
namespace {

constexpr std::pair<const char*, int> kLinkGroups[] = {
    {"all", LinkChange::kAll},
    {"between_switches", LinkChange::kBetweenSwitches},
    {"in_servers", LinkChange::kInServers},
    {"all links", LinkChange::kAll}};  // as `consim explain` calls them
constexpr std::size_t kMaxLinkName = 1000;

// Reads a number or a group into `link`, and any other text into `name`.
description::Format<LinkChange> link_or_group() {
  using namespace description;
  const Format<int> number = integer<int>(0, std::numeric_limits<int>::max());
  const std::string allowed =
      R"(the name or number of a link, "all", "between_switches" or "in_servers")";
  const auto read = [=](const Value& value, const At& at, LinkChange& out) {
    out.name.reset();
    if (value.get<std::int64_t>() != nullptr) return number.read(value, at, out.link);
    const auto* text = value.get<std::string>();
    if (text == nullptr || text->size() > kMaxLinkName) return at.unexpected(value, allowed);
    const auto* group =
        std::ranges::find_if(kLinkGroups, [&](auto one) { return one.first == *text; });
    if (group == std::end(kLinkGroups))
      out.name = *text;
    else
      out.link = group->second;
    return true;
  };
  const auto write = [=](const LinkChange& change) {
    if (change.name) return Value{*change.name, {}};
    for (const auto& [name, link] : kLinkGroups)
      if (link == change.link) return Value{std::string(name), {}};
    return number.write(change.link);
  };
  return {allowed, [=] { return either_schema(number.schema(), any_text().schema()); }, read,
          write};
}

[[noreturn]] void refuse_change(std::size_t index, const char* key, const std::string& what,
                                const std::string& allowed, const std::string& suggestion = "") {
  const std::string path = fmt::format("cluster.network.links.{}.{}", index, key);
  throw base::InputError(
      base::Problem{.key = path, .what = what, .allowed = allowed, .suggestion = suggestion});
}

// Quotes the first and the last of some links.
std::string some_links(const Fabric& fabric, int first, int last) {
  const std::string one = '"' + link_name(fabric, first) + '"';
  return first == last ? one : fmt::format(R"({} or "{}")", one, link_name(fabric, last));
}

int link_named(const Fabric& fabric, const std::vector<int>& hosts, const std::string& name,
               std::size_t index) {
  const std::vector<int> links = links_named(fabric, hosts, name);
  if (links.size() == 1) return links.front();
  if (!links.empty())
    refuse_change(index, "link", fmt::format(R"("{}" may mean {} links)", name, links.size()),
                  "expected one, such as " + some_links(fabric, links.front(), links.back()));
  const int count = static_cast<int>(fabric.cables.size());
  const int last = fabric.regions > 1 ? fabric.hosts + 1 : count - 1;
  const std::vector<std::string> groups = {"all", "between_switches", "in_servers"};
  refuse_change(index, "link", fmt::format(R"(the fabric has no link "{}")", name),
                count == 0 ? R"(expected "all")"
                           : R"(expected "all", or the two ends of a link, such as )" +
                                 some_links(fabric, 0, last) + "; both directions are changed",
                base::nearest(name, groups));
}

bool joins_gpus(const Fabric& fabric, int cable) {
  const int gpus = fabric.hosts * fabric.gpus;
  return fabric.gpus > 1 && cable >= std::ssize(fabric.cables) - gpus;
}

std::vector<int> chosen_cables(const Fabric& fabric, int link) {
  if (link >= std::ssize(fabric.cables)) return {};
  if (link >= 0) return {link, cables_of(fabric, link)[1]};
  std::vector<int> chosen;
  for (int cable = 0; cable < std::ssize(fabric.cables); ++cable)
    if (link == LinkChange::kAll ||
        (link == LinkChange::kInServers ? joins_gpus : is_between_switches)(fabric, cable))
      chosen.push_back(cable);
  return chosen;
}

void require_changeable(const Fabric& fabric, const LinkChange& change, std::size_t index) {
  const int link = change.link;
  if (link != LinkChange::kAll && chosen_cables(fabric, link).empty())
    refuse_change(index, "link",
                  link >= 0                        ? fmt::format("the fabric has no link {}", link)
                  : link == LinkChange::kInServers ? "no GPUs are joined by cluster.network.servers"
                                                   : "the fabric has no links between switches",
                  fmt::format("expected \"all\" or a number below {}", fabric.cables.size()));
  if (link < 0 || !change.latency) return;
  if (joins_gpus(fabric, link))
    refuse_change(index, "latency", "all links within servers have the same latency",
                  "expected link = \"in_servers\"");
  if (fabric.regions > 0 && link < fabric.hosts)
    refuse_change(index, "latency", "the port of a host in a region has no latency of its own",
                  "expected a link between regions");
}

void change_link(Fabric& fabric, const LinkChange& change) {
  for (const int number : chosen_cables(fabric, change.link)) {
    Cable& cable = fabric.cables[static_cast<std::size_t>(number)];
    if (change.latency && (fabric.regions == 0 || !cable.port)) cable.latency = *change.latency;
    if (!change.bandwidth) continue;
    cable.bandwidth = *change.bandwidth;
    cable.back = {};
  }
  if (change.link != LinkChange::kAll) return;
  if (change.latency) fabric.latency = {};
  if (change.bandwidth) fabric.limit = {std::numeric_limits<double>::infinity()};
}

}  // namespace

description::Fields<LinkChange> LinkChange::keys() {
  using namespace description;
  Fields<LinkChange> fields;
  fields
      .add([](LinkChange& whole) -> LinkChange& { return whole; }, link_or_group(),
           {.name = "link",
            .doc = "a link as `consim explain` names it, such as `region eu - region us`, or a "
                   "group of "
                   "links. A link's number works too, but depends on the number of nodes",
            .required = true})
      .add(&LinkChange::latency, optional(duration(Zero::kAllowed), "unchanged"),
           {.name = "latency",
            .doc = "latency of each chosen link; a message pays it on each one that it crosses"})
      .add(&LinkChange::bandwidth, optional(description::bandwidth(), "unchanged"),
           {.name = "bandwidth", .doc = "bandwidth of the link in each direction"})
      .check([](LinkChange& change, const Given& given) {
        return change.latency || change.bandwidth ||
               given.refuse("link", "nothing is changed on this link",
                            "expected a latency, a bandwidth or both");
      });
  return fields;
}

void change_links(Fabric& fabric, const std::vector<LinkChange>& changes,
                  const std::vector<int>& hosts) {
  for (std::size_t i = 0; i < changes.size(); ++i) {
    LinkChange change = changes[i];
    if (change.name) change.link = link_named(fabric, hosts, *change.name, i);
    require_changeable(fabric, change, i);
    change_link(fabric, change);
  }
}

base::Bandwidth changed_server_link(base::Bandwidth bandwidth,
                                    const std::vector<LinkChange>& changes) {
  for (std::size_t i = 0; i < changes.size(); ++i) {
    if (!names_server_link(changes[i].name.value_or("")))
      refuse_change(i, "link", "with a parameter server, only its own link can be changed",
                    R"(expected "parameter server"; cluster.network.bandwidth sets the others)");
    if (changes[i].latency)
      refuse_change(i, "latency", "the link of a parameter server has no latency of its own",
                    "expected only a bandwidth; cluster.network.latency applies to all messages");
    bandwidth = changes[i].bandwidth.value_or(bandwidth);
  }
  return bandwidth;
}

}  // namespace consim::sim
