"""Every private interface of PyTorch that the launcher uses, apart from the operator counter's."""

# Optimizers import it; doing so before the fork saves each rank seconds and over 100 MB.
import torch._dynamo  # noqa: F401
