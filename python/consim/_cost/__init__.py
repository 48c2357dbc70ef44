"""Counts the work of PyTorch operators, from which device profiles estimate times."""
