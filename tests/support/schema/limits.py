"""Lowers the limits on the work of one call, so that a smaller backlog exceeds them.

The limits are divided and not replaced, so a test still notices a large change of a real value.
"""

from support.schema.injection import divide, redefine


def write_limit(divisor):
    """Returns the change that divides the number of jobs that a claim may write."""
    return redefine(
        "_new_write_limit", f"return _job_writes() + (ORIGINAL - _job_writes()) / {divisor};"
    )


def claim_limits(divisor):
    """Returns the changes that divide the limits on the jobs that a claim passes and parks."""
    return (
        write_limit(divisor),
        divide("_claim_from_queues", divisor, "max_other_writes"),
        divide("_lease_in_rounds", divisor, "max_parked_per_group"),
        divide("_scan_by_run_time", divisor, "lookahead", "lookahead_if_held"),
        divide("_starts_with_blocked_groups", divisor, "examined_jobs"),
    )
