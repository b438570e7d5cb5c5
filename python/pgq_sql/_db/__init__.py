"""Statements, value conversion and driver support."""
