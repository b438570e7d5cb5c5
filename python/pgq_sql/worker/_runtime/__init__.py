"""Logging, timers, timeouts and signals, which all other parts of the worker use."""
