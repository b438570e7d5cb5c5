"""Watches the transactions of SQLAlchemy, and warns of jobs that are never committed."""
