"""Updates parameters with the user's optimizers and functions."""
