// The kernels of models/kernels, for python/consim/kernels.py.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

/// Defines ConvolutionKernel, NormKernel and MlpKernel. The first two take the addresses of float32
/// tensors, or 0 for none, whose sizes and layout the caller must have checked.
void bind_kernels(nanobind::module_& module);

}  // namespace consim::python
