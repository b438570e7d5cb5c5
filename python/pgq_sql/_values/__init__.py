"""Converts typed values to and from JSON for tasks and steps. `_plain` needs no pydantic."""
