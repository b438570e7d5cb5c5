"""Long and probabilistic runs: `make lab`."""
