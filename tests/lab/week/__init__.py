"""Stages ordinary incidents against workers with default settings."""
