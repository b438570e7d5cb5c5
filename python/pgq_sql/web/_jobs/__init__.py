"""The pages and actions of jobs."""
