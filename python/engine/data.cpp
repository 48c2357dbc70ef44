#include "python/engine/data.h"

#include <nanobind/ndarray.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/hash.h"
#include "base/node.h"
#include "base/random.h"
#include "models/batch_assembly.h"
#include "python/engine/arrays.h"
#include "python/engine/python_learner.h"
#include "python/engine/values.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using models::Shape;

using Place = std::pair<base::NodeId, std::int64_t>;  // a node and its step

using Indices =
    nb::ndarray<const std::int64_t, nb::ndim<1>, nb::c_contig, nb::device::cpu>;  // sample indices

class Data {
 public:
  Data(models::Dataset data, std::uint64_t seed)
      : data_(std::move(data)),
        seed_(seed),
        train_(data_.train, data_.statistics),
        test_(data_.test, data_.statistics) {}
  Data(const Data&) = delete;
  Data& operator=(const Data&) = delete;

  const models::Dataset& all() const { return data_; }
  const models::Samples& samples(bool of_training) const {
    return of_training ? data_.train : data_.test;
  }

  std::uint64_t fingerprint(bool of_training) const {
    base::Hash64 hash;
    add_to(hash, samples(of_training));
    return hash.value();
  }

  // Returns inputs and targets. Images are augmented if the node and step are given.
  nb::tuple batch(bool of_training, const Indices& indices,
                  const std::optional<Place>& place) const {
    const std::span chosen(indices.data(), indices.size());
    const models::BatchAssembler& assembler = of_training ? train_ : test_;
    Shape shape = data_.shape().input;
    shape.insert(shape.begin(), std::ssize(chosen));
    if (data_.shape().text) {
      models::TextBatch batch = assembler.texts(chosen);
      shape.back() = batch.length;
      const Shape targets{std::ssize(batch.targets)};
      return nb::make_tuple(array_of(std::move(batch.inputs), shape),
                            array_of(std::move(batch.targets), targets));
    }
    std::vector<float> inputs(static_cast<std::size_t>(models::count_of(shape)));
    {
      const nb::gil_scoped_release others;
      assembler.inputs(chosen, inputs);
      if (place) assembler.augment({}, seed_, {place->first, place->second}, inputs);
    }
    return nb::make_tuple(array_of(std::move(inputs), shape), targets(assembler, chosen));
  }

 private:
  nb::object targets(const models::BatchAssembler& assembler,
                     std::span<const std::int64_t> chosen) const {
    if (data_.has_classes()) {
      std::vector<std::int64_t> classes(chosen.size());
      assembler.targets(chosen, classes);
      return array_of(std::move(classes), {std::ssize(chosen)});
    }
    std::vector<float> numbers(chosen.size() * static_cast<std::size_t>(data_.outputs));
    assembler.targets(chosen, numbers);
    return array_of(std::move(numbers), {std::ssize(chosen), data_.outputs});
  }

  models::Dataset data_;
  std::uint64_t seed_;
  models::BatchAssembler train_, test_;
};

models::Dataset read(const nb::dict& given, std::uint64_t seed) {
  const auto format =
      description::all_parts<models::DatasetConfig>("name", "the dataset").format({});
  const auto config = read_as(format, given, "dataset");
  const nb::gil_scoped_release others;
  return models::load(config, seed);
}

std::pair<std::vector<double>, std::vector<double>> statistics(const Data& data) {
  const sim::ModelInputs inputs = models::inputs_of(data.all());
  return {inputs.mean, inputs.deviation};
}

// Checks that a model suits the data's shape, and returns its name and all of its keys.
nb::dict network_keys(const nb::dict& given, const models::DataShape& data) {
  const auto network = read_as(models::network_format(), given, "model");
  if (auto problems = check(network, data); !problems.empty())
    throw base::InputError(std::move(problems));
  return nb::cast<nb::dict>(to_python(models::network_format().write(network)));
}

using Images = nb::ndarray<float, nb::ndim<4>, nb::c_contig, nb::device::cpu>;

// Augments the caller's images in place. Pads with 0, since their normalization is unknown.
void augment_images(const Images& images, std::uint64_t seed, const Place& place) {
  const auto size = [&](std::size_t axis) { return static_cast<std::int64_t>(images.shape(axis)); };
  models::augment({}, seed, {place.first, place.second},
                  {{images.data(), images.size()},
                   {size(1), size(2), size(3)},
                   std::vector<float>(images.shape(1))});
}

}  // namespace

std::unique_ptr<sim::Learner> make_built_in(const nb::object& make_task,
                                            const models::NetworkLearnerConfig& config,
                                            models::Dataset data) {
  if (auto problems = check(config, data); !problems.empty())
    throw base::InputError(std::move(problems));
  const models::Loss loss = loss_of(config, data);
  const auto* entropy = std::get_if<models::CrossEntropy>(&loss);
  base::RandomStream random(config.seed, base::Purpose::kInitialParameters);
  nb::object network = to_python(models::network_format().write(config.network));
  nb::object loaded =
      nb::cast(new Data(std::move(data), config.seed), nb::rv_policy::take_ownership);
  const nb::object task = make_task(
      loaded, network, "initial_seed"_a = random.bits64(),
      "label_smoothing"_a = entropy == nullptr ? nb::none() : nb::cast(entropy->label_smoothing),
      "augment"_a = config.augmentation.has_value(), "device"_a = config.device,
      "is_timing_only"_a = config.is_timing_only && config.start.tensors.empty());
  return std::make_unique<PythonLearner>(task, config, &nb::cast<const Data&>(loaded).all());
}

void bind_data(nb::module_& module) {
  nb::class_<Data>(module, "Data")
      .def(
          "__init__",
          [](Data* place, const nb::dict& given, std::uint64_t seed) {
            new (place) Data(read(given, seed), seed);
          },
          "given"_a, "seed"_a)
      .def("batch", &Data::batch, "of_training"_a, "indices"_a, "place"_a.none())
      .def("fingerprint", &Data::fingerprint, "of_training"_a)
      .def(
          "size",
          [](const Data& data, bool of_training) { return data.samples(of_training).size(); },
          "of_training"_a)
      .def(
          "labels",
          [](const Data& data, bool of_training) {
            const auto* classes = std::get_if<models::Classes>(&data.samples(of_training).targets);
            const models::Classes all = classes == nullptr ? models::Classes() : *classes;
            return array_of(all, {std::ssize(all)});
          },
          "of_training"_a, nb::sig("def labels(self, of_training: bool) -> numpy.ndarray"))
      .def_prop_ro("shape", [](const Data& data) { return data.all().shape().input; })
      .def_prop_ro("outputs", [](const Data& data) { return data.all().outputs; })
      .def_prop_ro("text", [](const Data& data) { return data.all().shape().text; })
      .def_prop_ro("statistics", &statistics)
      .def_prop_ro("has_images", [](const Data& data) { return data.all().train.has_images(); });
  module.def("augment", &augment_images, "images"_a.noconvert(), "seed"_a, "place"_a);
  module.def(
      "network_keys",
      [](const nb::dict& given, models::Shape shape, std::int64_t outputs, bool text) {
        return network_keys(given, {std::move(shape), outputs, text});
      },
      "given"_a, "shape"_a, "outputs"_a, "text"_a);
}

}  // namespace consim::python
