"""Runs one program in each kind of worker, and compares the results."""
