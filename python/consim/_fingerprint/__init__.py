"""Fingerprints of code and values, by which stored results are recognized."""
