"""Computes losses and metrics."""
