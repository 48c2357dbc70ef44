"""A rank's process: it runs the user's program, and reports its computation and communication."""
