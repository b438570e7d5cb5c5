"""Facts about the SQL interface: its functions, job options, bulk actions and error fields."""
