"""Runs a local PostgreSQL server for the demo, tests and benchmarks."""
