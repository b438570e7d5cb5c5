"""The work of a worker besides jobs: start-up, reports, sweeps and advice to the operator."""
