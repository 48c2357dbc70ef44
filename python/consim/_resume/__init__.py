"""Stops runs so that they can be resumed, and decides whether a stored run can be reused or resumed."""
