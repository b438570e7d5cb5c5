"""What handlers receive and raise: jobs, transactions, steps, progress and outcomes."""
