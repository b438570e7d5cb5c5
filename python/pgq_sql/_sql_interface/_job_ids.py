"""The parts of a job id."""

SHARD_SHIFT = 46
"""The bits of a job id above these are the number of its shard."""


def shard_of(job_id: int) -> int:
    """Return the number of the shard that assigned an id."""
    return job_id >> SHARD_SHIFT
