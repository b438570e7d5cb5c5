"""Faults that an ordering run must detect, and random pauses that make races more likely."""

from harness.load.stress_faults import PAUSE
from support.schema.injection import Change, insert_at, redefine, trigger, wrap

PAUSES: list[Change] = [
    # Between reading the slot holders or the clock and acting on them.
    insert_at("grouped claim update", PAUSE),
    insert_at("limit usage read", PAUSE),
    insert_at("park group jobs", PAUSE),
    wrap("_register_job_lanes", before=PAUSE),
    # Between reading a job's dependencies and parking or unparking it.
    insert_at("park dependents", PAUSE),
    wrap("_require_live_jobs", after=PAUSE),
    wrap("_unpark_dependents", before=PAUSE),
]

FAULTS: dict[str, tuple[str, list[Change]]] = {
    "limits are not locked": (
        "max_running",
        [redefine("_limit_lock_key", "return ORIGINAL # pg_backend_pid();")],
    ),
    "slot holder is not flagged as awaited": (
        "stranded",
        [trigger("before update of awaited on job", "new.awaited := null;", when="old.turn = 1")],
    ),
    "retried job loses its slot": (
        "out of order",
        [
            trigger(
                "before update on job",
                "new.turn := 0; new.resume_at := null;",
                when="old.lease_until is not null and new.lease_until is null and new.turn = 1",
            )
        ],
    ),
    "parent ignores unfinished children": (
        "before child",
        [
            redefine("_park_dependents", "return;"),
            redefine("_has_unmet_deps", "return _failed_dependency($1, $2) is not null;"),
        ],
    ),
    "dependents are never unparked": ("stranded", [redefine("_unpark_dependents", "return;")]),
    "ack ignores new children": ("lost", [redefine("_requeue_parents", "return $1;")]),
    "a replay forgets the id": (
        "new id",
        [redefine("_replayed_id", "return _job_of_letter($1);")],
    ),
}
"""Maps each fault to the violation it causes and the changes that inject it."""
