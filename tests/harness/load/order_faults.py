"""Changes to the installed engine: faults that a run must notice, and pauses that help it."""

from __future__ import annotations

from harness.load.stress_faults import Change, paused

SLOW_SPOTS: list[Change] = [
    # Between a look at who has a place, or at the clock, and what is made of it.
    paused("_claim_grouped", "  return query\n  with claimed as ("),
    paused("_lock_limit_usage", "  update job j\n  set lease_until = least("),
    paused("_park_group_backlog", "    update job j\n    set turn = 3"),
    paused("_unpark_group_jobs", "    stamp := _register_job_lanes(ids);"),
    # Between a look at whom a job has to wait for, and the wait.
    paused("_park_dependents", "  with held as ("),
    paused("_add_dependencies", "  select j.id, o.id as on_id into wrong"),
    paused("_record_link_outcome", "  if concerned > 0 then"),
]

FAULTS: dict[str, tuple[str, list[Change]]] = {
    "limits are not locked": (
        "max_running",
        [
            (
                "_lock_limit_usage",
                "not pg_try_advisory_xact_lock(_limit_lock_key(target.id))",
                "false",
            )
        ],
    ),
    "who has the place does not know that others wait": (
        "stranded",
        [("_park_group_backlog", "set awaited = true", "set awaited = null")],
    ),
    "a job that is given back loses its place": (
        "overtaken",
        [
            ("retry_many", "then 1 end", "then 0 end"),
            ("retry_many", "coalesce(j.resume_at, j.run_at) end", "null::timestamptz end"),
        ],
    ),
    "a parent does not look at its other children": (
        "before its children",
        [("_has_unmet_deps", "l.job_id = _has_unmet_deps.job_id and l.outcome is null", "false")],
    ),
    "the last child lets nobody go": (
        "stranded",
        [("_record_link_outcome", "  if concerned > 0 then", "  if false then")],
    ),
    "an ack does not look for children": (
        "lost",
        [("_requeue_parents", "  if cardinality(parents) = 0 then", "  if true then")],
    ),
}
"""By what is wrong: what it shows as, and the changes."""
