"""Inspects, measures and changes an installed schema."""
