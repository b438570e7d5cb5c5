"""What `tasks`, `metrics`, `tracing` and their users share. It loads no optional dependency."""
