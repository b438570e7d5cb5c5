"""Describe the public interface, and write samples of stored data, for tests/interface."""
