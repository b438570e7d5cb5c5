"""Helpers for the tests of typed tasks, Django, tracing and the dashboard."""
