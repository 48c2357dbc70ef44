"""Computes gradients and evaluations, in threads or processes."""
