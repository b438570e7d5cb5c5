"""What handlers receive, how they are called, and what their results mean."""
