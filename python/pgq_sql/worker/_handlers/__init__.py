"""Calls a handler, and converts its result or exception into settlements."""
