"""Independent models that predict what the engine returns."""
