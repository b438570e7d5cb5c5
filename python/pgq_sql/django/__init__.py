"""The Django app. Requires the `django` extra."""
