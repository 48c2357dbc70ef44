#include "sim/cluster/nodes/client_config.h"

#include <functional>
#include <variant>

#include "base/description/tagged.h"
#include "base/errors.h"

namespace consim::sim {

using namespace description;

namespace {

// Adds a distribution, with keys for its nominal value and its shape parameters.
template <class Value, class Spread>
void add_client_spread(Tagged<PerClient<Value>>& tagged, const Part<Spread>& part,
                       const Format<Value>& positive) {
  using Values = PerClient<Value>;
  const auto first = [](Values& given) -> Value& { return given.values.front(); };
  Fields<Values> fields;
  if constexpr (requires { Spread::kNominal; }) {
    const std::string nominal = Spread::kNominal;
    fields.add(first, positive, {.name = nominal, .doc = "the " + nominal, .required = true})
        .append(part.keys.template inside<Values>(
            [](Values& given) -> auto& { return std::get<Spread>(given.spread); }));
    tagged.option(
        alternative_option<Values>({part.name, "as for `jitter`, scaled by the " + nominal, fields},
                                   {{Value{1}}, Spread{}}, &Values::spread));
  } else if constexpr (std::is_same_v<Spread, Uniform>) {
    fields.add(first, positive, {.name = "low", .doc = "the minimum", .required = true})
        .add([](Values& given) -> Value& { return given.values.back(); }, positive,
             {.name = "high", .doc = "the maximum", .required = true})
        .check([](Values& bounds, const Given& given) {
          return bounds.values.front() <= bounds.values.back() ||
                 given.refuse("high", "is below low", "expected at least low");
        });
    tagged.option(alternative_option<Values>({part.name, part.doc, fields},
                                             {{Value{1}, Value{1}}, Spread{}}, &Values::spread));
  }
}

template <class V>
Format<PerClient<V>> per_client(const Format<V>& one, const Format<V>& positive,
                                const std::string& absent) {
  Tagged<PerClient<V>> tagged("kind", "distribution, sampled once per client");
  for_each_part<Distribution>([&](const auto& part) { add_client_spread(tagged, part, positive); });
  const Format<PerClient<V>> drawn = tagged.format({});
  const Format<std::vector<V>> fixed = one_or_list(one, "each client");
  const auto read = [=](const Value& value, const At& at, PerClient<V>& out) {
    if (value.get<Table>() != nullptr) return drawn.read(value, at, out);
    out.spread = Constant{};
    return fixed.read(value, at, out.values);
  };
  const auto write = [=](const PerClient<V>& given) {
    if (!given.any()) return Value{Remark{absent}, {}};
    return std::holds_alternative<Constant>(given.spread) ? fixed.write(given.values)
                                                          : drawn.write(given);
  };
  const auto schema = [=] { return either_schema(fixed.schema(), drawn.schema()); };
  return {fixed.allowed + ", or " + drawn.allowed, schema, read, write, drawn.inner};
}

bool check_client_speeds(ClientSpeedsConfig& config, const Given& given) {
  if (!config.table)
    return config.keys != ClientProperties{} ||
           given.refuse("table", "is missing, and so are all other keys",
                        "expected a table, step_time, latency, download or upload");
  try {
    if (given.opens_files()) read_client_table(config);
    return true;
  } catch (const base::InputError& error) {
    return given.refuse("table", to_string(error.problems().front()));
  }
}

}  // namespace

Format<ClientSpeedsConfig> ClientSpeedsConfig::format() {
  const Format<base::Duration> time = duration(Zero::kRefused);
  const auto rate = per_client(bandwidth(), bandwidth(), "from the table, or else the network's");
  Fields<ClientProperties> properties;
  properties
      .add(&ClientProperties::step_time,
           per_client(time, time, "from the table, or else the node's"),
           {.name = "step_time", .doc = "compute time of a client's local step"})
      .add(&ClientProperties::latency,
           per_client(duration(Zero::kAllowed), time, "from the table, or else the network's"),
           {.name = "latency",
            .doc = "one-way latency between a client and the server; a message between two "
                   "clients has the sum of theirs"})
      .add(&ClientProperties::download, rate,
           {.name = "download", .doc = "bandwidth at which a client receives"})
      .add(&ClientProperties::upload, rate,
           {.name = "upload", .doc = "bandwidth at which a client sends"});
  Fields<ClientSpeedsConfig> fields = properties.inside<ClientSpeedsConfig>(
      [](ClientSpeedsConfig& config) -> auto& { return config.keys; });
  fields
      .add(&ClientSpeedsConfig::table, optional(path("the path of a CSV file"), "none"),
           {.name = "table",
            .doc = "table with a row for each client, and any of the other keys as columns, with "
                   "units in the header or the values; in Python, also a DataFrame or a dict of "
                   "columns"})
      .check(check_client_speeds);
  return description::table(fields);
}

ClientProperties ClientSpeedsConfig::merged() const {
  const auto either = [&](auto member) {
    return (keys.*member).any() ? keys.*member : columns.*member;
  };
  return {either(&ClientProperties::step_time), either(&ClientProperties::latency),
          either(&ClientProperties::download), either(&ClientProperties::upload)};
}

}  // namespace consim::sim
