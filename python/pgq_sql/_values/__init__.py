"""Converts typed values to and from JSON for tasks and steps. Its modules require pydantic."""
