"""The process that hosts a worker: its signals, its exit, its orphans and Django."""
