// Exports a trained model as TorchScript, which PyTorch can load without consim.
//
// A model that was loaded from TorchScript is saved unchanged except for its trained tensors.
// Built-in models are traced in evaluation mode, and the trace accepts any batch size.
//
// Errors: InputError for text models, whose forward pass depends on the sequence lengths, and if
// the file can't be written.
#pragma once

#include <string>
#include <vector>

#include "base/npy_reader.h"
#include "models/network.h"

namespace consim::models {

/// Writes the model to `file`. `tensors` must contain all of its parameters and buffers, by name.
void write_script(const NetworkConfig& network, const DataShape& data,
                  const std::vector<base::NamedArray>& tensors, const std::string& file);

}  // namespace consim::models
