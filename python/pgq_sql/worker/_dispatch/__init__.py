"""Decides when to claim, start, time out and settle jobs."""
