"""Runs workers and handlers, and observes them."""
