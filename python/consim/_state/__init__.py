"""Copies of the user's model, and the state that they hold."""
