"""The parts of the backend for `django.tasks`."""
