#include "python/engine/topology.h"

#include <nanobind/stl/complex.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <complex>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "python/engine/values.h"
#include "topologies/report.h"
#include "topologies/spec.h"

namespace consim::python {

topologies::TopologySpec spec_of(nb::handle given) {
  if (nb::isinstance<nb::str>(given))
    return topologies::parse_topology_spec(nb::cast<std::string>(given));
  return read_as(topologies::topology_format(), given, "topology");
}

namespace {

using namespace nb::literals;

nb::object to_python(const auto& value) { return nb::cast(value); }

template <class T>
nb::object to_python(const std::vector<topologies::Keyed<T>>& table) {
  nb::dict result;
  for (const topologies::Keyed<T>& entry : table)
    result[nb::float_(nb::cast(entry.key))] = nb::cast(entry.value);
  return result;
}

nb::object to_python(const std::optional<topologies::Eigenvalues>& eigenvalues) {
  if (!eigenvalues) return nb::none();
  nb::list values;
  for (const std::complex<double>& value : eigenvalues->values)
    values.append(eigenvalues->real ? nb::cast(value.real()) : nb::cast(value));
  return values;
}

nb::dict analyze(nb::handle given, const topologies::AnalyzeOptions& options) {
  const topologies::TopologySpec spec = spec_of(given);
  topologies::TopologyReport report;
  {
    const nb::gil_scoped_release others;
    report = topologies::analyze(spec, options);
  }
  nb::dict result;
  for_each_field(report, [&](std::string_view name, const auto& value) {
    result[nb::str(name.data(), name.size())] = to_python(value);
  });
  result["text"] = describe(report);
  return result;
}

// Returns the topology in a form that names the same files from any working directory.
nb::object with_absolute_paths(nb::handle given) {
  if (files_of(spec_of(given)).empty()) return nb::borrow(given);
  const std::string here = std::filesystem::current_path();
  const auto format = topologies::topology_format();
  description::Table root;
  root.set("topology",
           format.write(nb::isinstance<nb::str>(given) ? topologies::parse_topology_spec(
                                                             nb::cast<std::string>(given), {}, here)
                                                       : read_as(format, given, "topology", here)));
  return python::to_python(description::parse_document(print_document(root), ""))["topology"];
}

// Returns the nonzero entries of a round's mixing matrix as rows, columns and weights.
nb::tuple weights(nb::handle given, std::int64_t round) {
  const topologies::Topology topology = make_topology(spec_of(given));
  const topologies::MixingMatrix drawn = topology.mixing.draw(round);
  std::vector<int> rows, columns;
  std::vector<double> values;
  for (int node = 0; node < drawn.nodes(); ++node)
    for (const topologies::MixingWeight& entry : drawn.row(node)) {
      rows.push_back(node);
      columns.push_back(entry.column);
      values.push_back(entry.weight);
    }
  return nb::make_tuple(rows, columns, values);
}

}  // namespace

void bind_topology(nb::module_& module) {
  module.def(
      "analyze",
      [](const nb::object& topology, bool eigenvalues) {
        return analyze(topology, {.eigenvalues = eigenvalues});
      },
      "topology"_a, "eigenvalues"_a);
  module.def("with_absolute_paths", &with_absolute_paths, "topology"_a);
  module.def("weights", &weights, "topology"_a, "round"_a);
}

}  // namespace consim::python
