// A custom model, written in Python and saved as TorchScript. See docs/model-files.md for
// examples.
//
//   torch.jit.script(Network()).save("network.pt")                       in Python
//   model = { name = "torchscript", file = "network.pt" }                in a scenario
//
// `forward` takes a batch of N samples (for images, N × C × H × W normalized floats) and returns
// N × classes logits, or N × outputs for regression. For text it takes N × T tokens (int64), or
// N × 2 × T with sources first, and returns N × T × vocabulary next-token logits. An optional
// method `translate`, which maps N × T source tokens to N rows of target tokens, is used for BLEU.
//
// Parameters that require gradients are trained; other parameters and integer buffers are left
// unchanged. Tied parameters stay tied. Dropout and other random operators give the same results
// for any number of threads.
//
// The file is read once, together with the scenario. Two configurations are equal if both path and
// content match. TorchScript's graph optimization is disabled, because it would fuse operators
// after the first calls and thereby change rounding.
//
// Errors: InputError if the file isn't TorchScript, has no trainable parameters, has parameters
// that aren't float32, or if `forward` fails or returns the wrong shape.
#pragma once

#include <memory>
#include <string>

#include "base/description/tagged.h"
#include "base/files.h"
#include "models/samples.h"

namespace consim::models {

struct Model;

struct TorchScript {
  std::string file;
  /// Whether to permute each parameter's values, depending on the seed. For an i.i.d.
  /// initialization this acts like drawing a new one.
  bool shuffled = false;
  std::shared_ptr<const std::string> content = {};

  bool operator==(const TorchScript& other) const {
    const bool same =
        content == other.content || (content && other.content && *content == *other.content);
    return file == other.file && shuffled == other.shuffled && same;
  }

  static description::Part<TorchScript> part() {
    using namespace description;
    Fields<TorchScript> keys;
    keys.add(&TorchScript::file, path("the path of a file"),
             {.name = "file", .doc = "the module, saved by `torch.jit.save`", .required = true})
        .add(&TorchScript::shuffled, flag(),
             {.name = "shuffled",
              .doc = "randomly permute each parameter's initial values, so that different seeds "
                     "start from different models"})
        .check(read_content);
    return {"torchscript", "a custom model, saved as TorchScript", keys};
  }
  std::string unfit(const DataShape&) const { return ""; }

 private:
  static bool read_content(TorchScript& network, const description::Given& given) {
    constexpr std::size_t kMaxBytes = std::size_t{1} << 34;
    if (!given.opens_files()) return true;
    try {
      network.content =
          std::make_shared<const std::string>(base::read_text_file(network.file, kMaxBytes));
    } catch (const base::InputError& error) {
      return given.refuse("file", to_string(error.problems().front()));
    }
    return network.content->starts_with("PK\x03\x04") ||
           given.refuse("file", network.file + " isn't TorchScript",
                        "expected a module saved by torch.jit.save");
  }
};

Model make_model(const TorchScript& config, const DataShape& data);

}  // namespace consim::models
