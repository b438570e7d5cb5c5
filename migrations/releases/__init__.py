"""The SQL of each release, and the statements that all migrations share."""
