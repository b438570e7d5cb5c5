"""Stages ordinary incidents against the set-ups that the manual prints."""
