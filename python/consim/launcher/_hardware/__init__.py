"""The hardware that a rank finds: simulated GPUs, their streams, and their stand-ins on a CPU."""
