"""Who may use the dashboard, and the log of what they change."""
