"""Reads and presents results."""
