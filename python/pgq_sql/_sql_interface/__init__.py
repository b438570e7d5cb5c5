"""Facts about the SQL interface: its functions, job options and bulk actions."""
