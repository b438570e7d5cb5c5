"""The pages and actions of groups."""
