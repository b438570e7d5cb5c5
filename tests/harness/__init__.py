"""Drivers and checkers that both the tests and the lab use."""
