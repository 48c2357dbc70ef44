"""Prepares a model, its loss and its data for the engine."""
