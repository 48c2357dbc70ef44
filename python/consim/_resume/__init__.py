"""Decides whether a stored run can be reused or resumed."""
