"""Generates docs/performance.md and its plots."""
