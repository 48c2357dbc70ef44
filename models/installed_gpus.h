// The GPUs of this machine, whether or not PyTorch can use them.
//
//   if (trains_on_cpu && has_nvidia_gpu()) note(note_on_unused_gpu("the driver is too old"));
//
// Nothing here loads LibTorch or initializes CUDA, so forks of the process can still use a GPU.
#pragma once

#include <string>

namespace consim::models {

/// Returns whether NVIDIA's driver reports a GPU, and CUDA_VISIBLE_DEVICES doesn't hide all GPUs.
bool has_nvidia_gpu();

/// Returns false if the machine has no GPU of any vendor, so that PyTorch needn't be asked.
bool may_have_gpu();

/// Returns the note for a run that would use a GPU, but computes on the CPU for this reason.
std::string note_on_unused_gpu(const std::string& reason);

}  // namespace consim::models
