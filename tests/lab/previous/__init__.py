"""Runs the previous release's tests on the working tree. See docs/internals/testing.md."""
