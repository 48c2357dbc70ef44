"""The launching process: it starts the ranks, passes their tensors on, and records their steps."""
