"""Decides whether a stored run can be reused or resumed.

reuse.py        the decision: the caller's consent, and the evidence that can refuse it
run_labels.py   that decision for a single run
identity.py     the evidence that a scenario stores, from sources.py, probes.py and evidence.py
replay.py       the evidence of repeating a few steps
stored.py       what a stored run says about itself
rule_state.py   the state that a custom rule keeps outside its variables
"""
