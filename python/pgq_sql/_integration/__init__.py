"""What the integrations share. It imports neither the worker's loop nor an optional dependency."""
