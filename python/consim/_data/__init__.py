"""Reads the user's data."""
