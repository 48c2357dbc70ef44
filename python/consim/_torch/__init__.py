"""Access to PyTorch itself. This file imports nothing, so that PyTorch loads only when it is needed."""
