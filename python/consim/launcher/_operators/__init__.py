"""The operators that only CUDA has: their CPU versions for a host without a GPU, and their cost on any host.

registry        finds the version of an operator that has no CPU kernel, or rejects it by name
attention       flash, memory-efficient and cuDNN attention; `sequences` reads their arguments
products        matrix products with an output type, scales or groups
layers          the parts of SyncBatchNorm, RMSNorm and recurrent cells
dtypes          CPU kernels that refuse types which CUDA's accept
costs           what the counter records for these operators
"""
