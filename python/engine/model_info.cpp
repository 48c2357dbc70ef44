#include "python/engine/model_info.h"

#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

namespace consim::python {

void bind_model_info(nb::module_& module) {
  using namespace nb::literals;
  using Count = std::int64_t;
  using Counts = ModelInfo::Array<Count>;
  using Shapes = ModelInfo::Shapes;
  using Text = std::string;
  using Values = std::vector<double>;
  nb::class_<ModelInfo>(module, "ModelInfo", "The facts that python/engine/model_info.h lists.")
      .def(nb::init<Shapes, Shapes, ModelInfo::Aliases, ModelInfo::Array<float>, std::uint64_t,
                    bool, std::vector<Text>, Count, Count, ModelInfo::Array<std::int32_t>, Counts,
                    Counts, std::vector<Count>, Count, bool, Values, Values, Text, Text, Text, bool,
                    bool, Count, Count>(),
           nb::kw_only(), "parameters"_a, "buffers"_a, "aliases"_a, "initial_buffers"_a,
           "fingerprint"_a, "translates"_a, "metric_names"_a, "train_samples"_a, "test_samples"_a,
           "labels"_a, "node_samples"_a, "local_samples"_a, "input_shape"_a, "outputs"_a,
           "is_text"_a, "input_mean"_a, "input_deviation"_a, "device"_a, "library"_a, "numerics"_a,
           "in_processes"_a, "moves_gradients"_a, "output_bytes"_a, "attribute_bytes"_a);
}

}  // namespace consim::python
