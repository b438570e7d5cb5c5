"""Generates docs/performance.md and its plot."""
