"""The work of a worker besides jobs: start-up, reports and sweeps."""
