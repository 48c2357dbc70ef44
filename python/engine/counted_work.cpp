#include "python/engine/counted_work.h"

#include <nanobind/stl/array.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <array>
#include <string>

#include "models/operator_work.h"

namespace consim::python {
namespace {

namespace nb = nanobind;

models::TensorShape shape_of(nb::handle tensor) {
  return {.sizes = nb::cast<std::vector<std::int64_t>>(tensor[0]),
          .elements = nb::cast<std::int64_t>(tensor[1]),
          .bytes = nb::cast<std::int64_t>(tensor[2])};
}

std::vector<models::TensorShape> shapes_of(nb::handle tensors) {
  std::vector<models::TensorShape> shapes;
  for (nb::handle tensor : tensors) shapes.push_back(shape_of(tensor));
  return shapes;
}

sim::OperatorMode mode_of(nb::handle mode) {
  return {.precision = static_cast<sim::Precision>(nb::cast<int>(mode[0])),
          .has_autocast = nb::cast<bool>(mode[1])};
}

}  // namespace

std::vector<sim::OperatorWork> counted_work(nb::handle calls) {
  std::vector<sim::OperatorWork> work;
  for (nb::handle call : calls) {
    const models::OperatorCall one{
        .name = nb::cast<std::string>(call.attr("name")),
        .inputs = shapes_of(call.attr("inputs")),
        .outputs = shapes_of(call.attr("outputs")),
        .output_mask = nb::cast<std::array<bool, 3>>(call.attr("output_mask")),
        .training = nb::cast<bool>(call.attr("training")),
        .scaled = nb::cast<bool>(call.attr("scaled")),
        .transposed = nb::cast<bool>(call.attr("transposed")),
        .causal = nb::cast<bool>(call.attr("causal")),
        .mode = mode_of(call.attr("mode"))};
    work.push_back(models::operator_work(one));
    work.back().layer = nb::cast<std::string>(call.attr("layer"));
  }
  return work;
}

void bind_counted_work(nb::module_& module) {
  module.def(
      "is_canonical", [](const std::string& name) { return models::is_canonical(name); },
      nb::arg("name"));
  module.def(
      "counted_work",
      [](nb::handle calls) {
        nb::list rows;
        for (const sim::OperatorWork& one : counted_work(calls))
          rows.append(nb::make_tuple(one.flops, one.bytes, one.kernels, one.multiplies_matrices));
        return rows;
      },
      nb::arg("calls"));
}

}  // namespace consim::python
