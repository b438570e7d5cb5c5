"""Applications that tests start, or that child processes import."""
