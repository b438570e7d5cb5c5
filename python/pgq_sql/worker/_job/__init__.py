"""What handlers receive and raise, and how a handler's result becomes a settlement."""
