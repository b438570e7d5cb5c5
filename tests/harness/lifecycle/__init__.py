"""The rows and columns of the lifecycle matrix: job features, and operations on a job."""
