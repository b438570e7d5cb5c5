"""Text that the logs, the command line and the dashboard show, and warnings."""
