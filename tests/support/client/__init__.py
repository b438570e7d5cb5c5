"""Helpers for the tests of the clients and their drivers."""
