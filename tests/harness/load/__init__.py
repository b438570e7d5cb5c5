"""Random concurrent load, and checks of its outcome."""
