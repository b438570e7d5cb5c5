"""Runs two sessions in a fixed order."""
