#include "analysis/timeline.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <iterator>
#include <limits>
#include <string_view>
#include <utility>

#include "analysis/svg.h"
#include "base/check.h"

namespace consim::analysis {

namespace {

using results::EventRow;

/// The events of one node, each list sorted by start time.
struct NodeEvents {
  std::vector<const EventRow*> steps;    // non-overlapping
  std::vector<const EventRow*> traffic;  // collectives, and messages to and from it
  std::vector<const EventRow*> outages;  // non-overlapping
};

// Truncates each abandoned step at the start of the node's next step, or at the end of the run.
std::vector<EventRow> cut_steps(const results::ResultFile& file) {
  std::vector<EventRow> events = file.events;
  std::vector<EventRow*> steps;
  for (EventRow& event : events)
    if (event.kind == "compute") steps.push_back(&event);
  std::ranges::stable_sort(
      steps, {}, [](const EventRow* step) { return std::pair(step->node, step->start_ns); });
  const auto end =
      static_cast<std::int64_t>(std::llround(file.summary.totals.simulated_seconds * 1e9));
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const bool is_last = i + 1 == steps.size() || steps[i + 1]->node != steps[i]->node;
    const std::int64_t next = is_last ? end : steps[i + 1]->start_ns;
    steps[i]->end_ns = std::clamp(next, steps[i]->start_ns, steps[i]->end_ns);
  }
  return events;
}

std::vector<NodeEvents> by_node(const std::vector<EventRow>& events) {
  std::int64_t nodes = 0;
  for (const EventRow& event : events) nodes = std::max({nodes, event.node + 1, event.to + 1});
  std::vector<NodeEvents> all(static_cast<std::size_t>(nodes));
  for (const EventRow& event : events) {
    NodeEvents& node = all[static_cast<std::size_t>(event.node)];
    (event.kind == "compute" ? node.steps
     : event.kind == "away"  ? node.outages
                             : node.traffic)
        .push_back(&event);
    if (event.to != results::kNoNode)
      all[static_cast<std::size_t>(event.to)].traffic.push_back(&event);
  }
  for (NodeEvents& node : all) {
    for (auto* some : {&node.steps, &node.traffic, &node.outages})
      std::ranges::stable_sort(*some, {}, &EventRow::start_ns);
  }
  return all;
}

/// The end of a local step.
struct End {
  std::int64_t time = 0, node = 0;
};

/// Fills the gaps between a node's local steps with activities.
class Gaps {
 public:
  /// `ends` holds the step ends of all nodes, sorted by time.
  Gaps(std::int64_t node, const NodeEvents& events, const std::vector<End>& ends)
      : node_(node), traffic_(events.traffic), ends_(ends) {
    for (const EventRow* event : traffic_)
      if (event->to == node) arrivals_.push_back(event);
    std::ranges::stable_sort(arrivals_, {}, &EventRow::end_ns);
  }

  /// Gaps must be filled in chronological order.
  void fill(std::int64_t begin, std::int64_t end, std::vector<Activity>& activities) {
    std::int64_t now = begin;
    for (; next_ < traffic_.size() && traffic_[next_]->start_ns < end; ++next_) {
      const EventRow& event = *traffic_[next_];
      const bool is_collective = event.to == results::kNoNode;
      if (event.end_ns <= now) continue;
      if (event.start_ns > now) {
        add(ActivityKind::kWait, now, event.start_ns, activities);
        if (is_collective) find_last_to_join(activities.back());
        now = event.start_ns;
      }
      const std::int64_t until = std::min(event.end_ns, end);
      add(is_collective ? ActivityKind::kCollective : ActivityKind::kTransfer, now, until,
          activities);
      activities.back().step = is_collective ? event.step : 0;
      now = until;
      if (event.end_ns > end) break;  // continues in a later gap
    }
    if (now < end) add(ActivityKind::kWait, now, end, activities);
    if (begin < end) find_message(activities.back());
  }

 private:
  static void add(ActivityKind doing, std::int64_t begin, std::int64_t end,
                  std::vector<Activity>& activities) {
    const bool continues = doing == ActivityKind::kTransfer && !activities.empty() &&
                           activities.back().doing == doing && activities.back().end == begin;
    if (continues)
      activities.back().end = end;
    else
      activities.push_back({.doing = doing, .begin = begin, .end = end});
  }

  // Sets the cause to the sender of the message whose arrival ends the activity.
  void find_message(Activity& last) const {
    const auto found = std::ranges::lower_bound(arrivals_, last.end, {}, &EventRow::end_ns);
    if (found == arrivals_.end() || (*found)->end_ns != last.end) return;
    last.cause = (*found)->node;
    last.caused_at = (*found)->start_ns;
  }

  // A collective begins when the last node's step ends.
  void find_last_to_join(Activity& wait) const {
    const auto found = std::ranges::lower_bound(ends_, wait.end, {}, &End::time);
    if (found == ends_.end() || found->time != wait.end || found->node == node_) return;
    wait.cause = found->node;
    wait.caused_at = found->time;
  }

  std::int64_t node_;
  const std::vector<const EventRow*>& traffic_;
  const std::vector<End>& ends_;
  std::vector<const EventRow*> arrivals_;  // by end
  std::size_t next_ = 0;                   // first event of traffic_ that may lie in the next gap
};

std::vector<End> ends_of_steps(const std::vector<EventRow>& events) {
  std::vector<End> ends;
  for (const EventRow& event : events)
    if (event.kind == "compute") ends.push_back({event.end_ns, event.node});
  std::ranges::stable_sort(ends, {}, &End::time);
  return ends;
}

// Overlays the outages on the activities. An outage may span several activities.
std::vector<Activity> interrupted(const std::vector<Activity>& activities,
                                  const std::vector<const EventRow*>& outages) {
  std::vector<Activity> result;
  auto next = outages.begin();
  for (Activity rest : activities) {
    for (; next != outages.end() && (*next)->start_ns < rest.end; ++next) {
      const std::int64_t begin = std::max(rest.begin, (*next)->start_ns);
      const std::int64_t end = std::min(rest.end, (*next)->end_ns);
      if (begin > rest.begin) {
        result.push_back({.doing = rest.doing, .begin = rest.begin, .end = begin});
        result.back().step = rest.step;
      }
      if (begin > (*next)->start_ns)
        result.back().end = end;
      else
        result.push_back({.doing = ActivityKind::kAway, .begin = begin, .end = end});
      rest.begin = end;
      if ((*next)->end_ns > rest.end) break;
    }
    if (rest.begin < rest.end) result.push_back(rest);
  }
  return result;
}

}  // namespace

const char* to_string(ActivityKind doing) {
  constexpr const char* kNames[] = {"compute", "collective", "transfer", "wait", "away"};
  return kNames[static_cast<std::size_t>(doing)];
}

Timeline timeline_of(const results::ResultFile& file) {
  CONSIM_ASSERT(!file.events.empty());
  const std::vector<EventRow> events = cut_steps(file);
  const std::vector<NodeEvents> nodes = by_node(events);
  const std::vector<End> ends = ends_of_steps(events);
  const std::int64_t last = std::ranges::max(events, {}, &EventRow::end_ns).end_ns;
  Timeline timeline;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    std::vector<Activity>& activities = timeline.nodes.emplace_back();
    Gaps gaps(static_cast<std::int64_t>(i), nodes[i], ends);
    std::int64_t now = 0;
    for (const EventRow* step : nodes[i].steps) {
      gaps.fill(now, step->start_ns, activities);
      activities.push_back({.doing = ActivityKind::kCompute,
                            .begin = step->start_ns,
                            .end = step->end_ns,
                            .step = step->step});
      now = step->end_ns;
    }
    gaps.fill(now, last, activities);
    if (!nodes[i].outages.empty()) activities = interrupted(activities, nodes[i].outages);
  }
  return timeline;
}

namespace {

constexpr double kFontSize = 7, kSpace = 4, kRightEdge = 10;
constexpr double kMaxBarHeight = 10, kMaxTotalHeight = 420;  // height of one bar; of all bars

// Fill color per `ActivityKind` value: blue, green, orange, light gray and dark gray.
constexpr std::array<std::string_view, 5> kFills = {kColours[0], kColours[2], kColours[4],
                                                    "#dddddd", "#777777"};

void fill(Svg& svg, Point corner, Point opposite, std::string_view colour) {
  const std::array corners = {corner, Point{opposite.x, corner.y}, opposite,
                              Point{corner.x, opposite.y}};
  svg.area(corners, colour, 1);
}

// Draws a thin separator before the step, and its number if it fits.
void write_step(Svg& svg, std::int64_t step, Point from, Point to) {
  constexpr double kHeight = 5.5;
  const std::string number = fmt::format("{}", step);
  svg.line({from.x, from.y}, {from.x, to.y}, {.stroke = "#ffffff", .width = 0.3});
  if (to.x - from.x < text_width(number, kHeight) + 2 || to.y - from.y < kHeight) return;
  svg.text({(from.x + to.x) / 2, (from.y + to.y) / 2 + 0.36 * kHeight}, number,
           {.size = kHeight, .anchor = "middle", .fill = "#ffffff"});
}

bool has(const Timeline& timeline, ActivityKind doing) {
  return std::ranges::any_of(timeline.nodes, [&](const std::vector<Activity>& activities) {
    return std::ranges::contains(activities, doing, &Activity::doing);
  });
}

void draw_names(Svg& svg, const Timeline& timeline, double left) {
  for (const ActivityKind doing :
       {ActivityKind::kCompute, ActivityKind::kCollective, ActivityKind::kTransfer,
        ActivityKind::kWait, ActivityKind::kAway}) {
    if (!has(timeline, doing)) continue;
    fill(svg, {left, kSpace}, {left + 8, kSpace + 6}, kFills[static_cast<std::size_t>(doing)]);
    const char* name = doing == ActivityKind::kAway ? "offline" : to_string(doing);
    svg.text({left + 11, kSpace + 6}, name, {.size = kFontSize});
    left += 11 + text_width(name, kFontSize) + 2 * kSpace;
  }
}

}  // namespace

Period steps_of(const Timeline& timeline, std::int64_t first, std::int64_t last) {
  Period period{std::numeric_limits<std::int64_t>::max(), 0};
  for (const std::vector<Activity>& activities : timeline.nodes)
    for (const Activity& activity : activities) {
      if (activity.doing != ActivityKind::kCompute) continue;
      if (activity.step == first) period.begin = std::min(period.begin, activity.begin);
      if (activity.step == last) period.end = std::max(period.end, activity.end);
    }
  return period.begin < period.end ? period : Period{};
}

std::string draw(const Timeline& timeline, const Period& period, double width) {
  CONSIM_ASSERT(period.begin < period.end && !timeline.nodes.empty());
  const std::size_t nodes = timeline.nodes.size();
  const double bar = std::min(kMaxBarHeight, kMaxTotalHeight / static_cast<double>(nodes));
  const std::string last = fmt::format("{}", nodes - 1);
  const double left = text_width(last, kFontSize) + kFontSize + 4 * kSpace;
  const double top = kFontSize + 3 * kSpace;
  const double bottom = top + bar * static_cast<double>(nodes);
  const double right = width - kRightEdge;
  Svg svg(width, bottom + 2 * kFontSize + 4 * kSpace, "pt");
  draw_names(svg, timeline, has(timeline, ActivityKind::kAway) ? kSpace : left);  // five must fit
  const auto length = static_cast<double>(period.end - period.begin);
  const auto place = [&](std::int64_t time) {
    return left + (right - left) * static_cast<double>(time - period.begin) / length;
  };
  const auto every = static_cast<std::size_t>(std::max(1.0, (kFontSize + 1) / bar + 0.999));
  for (std::size_t i = 0; i < nodes; ++i) {
    const double y = top + bar * static_cast<double>(i);
    for (const Activity& activity : timeline.nodes[i]) {
      if (activity.end <= period.begin || activity.begin >= period.end) continue;
      const Point from{place(std::max(activity.begin, period.begin)), y};
      const Point to{place(std::min(activity.end, period.end)), y + 0.85 * bar};
      fill(svg, from, to, kFills[static_cast<std::size_t>(activity.doing)]);
      if (activity.doing == ActivityKind::kCompute) write_step(svg, activity.step, from, to);
    }
    if (i % every == 0)
      svg.text({left - kSpace, y + 0.5 * (bar + 0.7 * kFontSize)}, fmt::format("{}", i),
               {.size = kFontSize, .anchor = "end"});
  }
  constexpr double kSecond = 1e9;
  const Range range{static_cast<double>(period.begin) / kSecond,
                    static_cast<double>(period.end) / kSecond};
  for (const Tick& tick : linear_ticks(range, 8)) {
    const double x = left + (right - left) * (tick.at - range.low) / (range.high - range.low);
    svg.line({x, bottom}, {x, bottom + 2}, {.stroke = kInk, .width = 0.6});
    svg.text({x, bottom + 3 + kFontSize}, tick.text, {.size = kFontSize, .anchor = "middle"});
  }
  svg.text({(left + right) / 2, bottom + 2 * kFontSize + 2 * kSpace}, "simulated time [s]",
           {.size = kFontSize, .anchor = "middle"});
  svg.text({kFontSize, (top + bottom) / 2}, "node",
           {.size = kFontSize, .anchor = "middle", .upwards = true});
  return svg.finish();
}

namespace {

// Groups of tracks.
constexpr int kNodes = 1, kMessages = 2;
// Track id of node 0. Trace viewers treat small ids specially.
constexpr std::int64_t kFirstTrack = 1000;

// Writes the elements of the list of events.
struct Writer {
  std::ostream& out;
  const char* separator = "";

  template <class... Values>
  void event(fmt::format_string<Values...> format, Values&&... values) {
    out << std::exchange(separator, ",\n") << fmt::format(format, std::forward<Values>(values)...);
  }
};

// The trace format's time unit is the microsecond.
std::string microseconds(std::int64_t nanoseconds) {
  return fmt::format("{}.{:03}", nanoseconds / 1000, nanoseconds % 1000);
}

template <class Number>
std::int64_t track_of(Number node) {
  return kFirstTrack + static_cast<std::int64_t>(node);
}

void write_names(Writer& writer, std::size_t nodes) {
  for (const auto& [group, name] : {std::pair(kNodes, "nodes"), std::pair(kMessages, "messages")}) {
    writer.event(R"({{"ph":"M","pid":{},"name":"process_name","args":{{"name":"{}"}}}})", group,
                 name);
    writer.event(R"({{"ph":"M","pid":{},"name":"process_sort_index","args":{{"sort_index":{}}}}})",
                 group, group);
  }
  for (std::size_t i = 0; i < nodes; ++i)
    writer.event(
        R"({{"ph":"M","pid":{},"tid":{},"name":"thread_name","args":{{"name":"node {}"}}}})",
        kNodes, track_of(i), i);
}

std::string name_of(const Activity& activity) {
  const bool has_step =
      activity.doing == ActivityKind::kCompute || activity.doing == ActivityKind::kCollective;
  if (has_step) return fmt::format("{} {}", to_string(activity.doing), activity.step);
  if (activity.cause == results::kNoNode) return to_string(activity.doing);
  const char* word = activity.doing == ActivityKind::kWait ? "for" : "from";
  return fmt::format("{} {} node {}", to_string(activity.doing), word, activity.cause);
}

// An arrow binds to the slice that encloses its timestamp, so both ends are moved 1 ns inside.
void write_arrow(Writer& writer, std::int64_t track, const Activity& activity, std::size_t id) {
  writer.event(R"({{"ph":"s","cat":"cause","name":"cause","id":{},"pid":{},"tid":{},"ts":{}}})", id,
               kNodes, track_of(activity.cause),
               microseconds(std::max<std::int64_t>(1, activity.caused_at) - 1));
  writer.event(
      R"({{"ph":"f","bp":"e","cat":"cause","name":"cause","id":{},"pid":{},"tid":{},"ts":{}}})", id,
      kNodes, track, microseconds(activity.end - 1));
}

}  // namespace

void write_trace(const results::ResultFile& file, std::ostream& out) {
  const Timeline timeline = timeline_of(file);
  out << "{\"displayTimeUnit\":\"ms\",\"traceEvents\":[\n";
  Writer writer{out};
  write_names(writer, timeline.nodes.size());
  std::size_t id = 0;
  for (std::size_t node = 0; node < timeline.nodes.size(); ++node) {
    const std::int64_t track = track_of(node);
    for (const Activity& activity : timeline.nodes[node]) {
      // Use begin and end events: viewers round a duration differently from the next start time.
      writer.event(R"({{"ph":"B","cat":"{}","name":"{}","pid":{},"tid":{},"ts":{}}})",
                   to_string(activity.doing), name_of(activity), kNodes, track,
                   microseconds(activity.begin));
      writer.event(R"({{"ph":"E","pid":{},"tid":{},"ts":{}}})", kNodes, track,
                   microseconds(activity.end));
      if (activity.cause != results::kNoNode) write_arrow(writer, track, activity, ++id);
    }
  }
  for (const results::EventRow& event : file.events) {
    if (event.to == results::kNoNode) continue;
    ++id;
    writer.event(
        R"({{"ph":"b","cat":"message","name":"node {}","id2":{{"local":"{}"}},"pid":{},"ts":{},)"
        R"("args":{{"to":{},"bytes":{},"step":{}}}}})",
        event.node, id, kMessages, microseconds(event.start_ns), event.to, event.bytes, event.step);
    writer.event(
        R"({{"ph":"e","cat":"message","name":"node {}","id2":{{"local":"{}"}},"pid":{},"ts":{}}})",
        event.node, id, kMessages, microseconds(event.end_ns));
  }
  out << "\n]}\n";
}

}  // namespace consim::analysis
