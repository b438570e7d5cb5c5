"""Mutants that take away nothing that anybody was promised, and why."""

from __future__ import annotations

EQUIVALENT = {
    "_capabilities/grant/67": ("'_now'", "it tells the time"),
    "_advance_watermarks/comparison/2": (
        "(j.run_at, j.id) >",
        "a mark more, in the place of the last",
    ),
    "_advance_watermarks/comparison/3": (
        "(j.run_at, j.id) >=",
        "a mark that comes later: costs time",
    ),
    "_advance_watermarks/comparison/6": ("j.run_at < settled", "a microsecond"),
    "_try_lock_ready/fence/1": ("y.lease_until is null", "it is asked again where jobs are taken"),
    "_backoff/comparison/1": ("ln(factor) >=", "the cap, either way"),
    "_cancel_subtree/fence/1": ("j.lease_until is null", "the next statement locks the others too"),
    "_claim_grouped/comparison/1": ("if round > 2", "they are in that order already"),
    "_claim_grouped/fence/2": ("y.lease_until is null", "a row that was claimed has moved away"),
    "_first_in_groups/comparison/2": ("run_at) >= tail", "_next_in_groups is asked instead"),
    "_first_in_groups/comparison/3": ("run_at) <= clock", "_next_in_groups is asked instead"),
    "_first_in_groups/comparison/4": ("j.run_at <= clock", "_next_in_groups is asked instead"),
    "_delete_links/lock/1": ("select x.ctid", "the delete locks them all the same"),
    "_free_slots/comparison/1": ("_queue_tail(target.id, clock)", "more are let go than may run"),
    "_apply_on_dead/fence/1": (
        "j.lease_until is null",
        "_evaluate_deps has locked it, and nobody takes what is not judged",
    ),
    "_apply_on_dead/lock/1": ("for update skip locked", "_evaluate_deps has locked them"),
    "_apply_on_dead/wait/1": ("for update skip locked", "_evaluate_deps has locked them"),
    "_evaluate_deps/comparison/1": (
        "j.run_at < 'infinity'",
        "one that was just suspended stays so",
    ),
    "_evaluate_deps/fence/1": ("j.lease_until is null", "nobody takes what is not judged"),
    "_evaluate_deps/lock/1": (
        "for update skip locked",
        "the claim locks it, too, and a new child has it judged anew",
    ),
    "_blocked_in_group/comparison/2": (
        "given_back.id)",
        "a job does not wait for itself: it is due",
    ),
    "_expired_leases_past_head/comparison/1": (
        "(j.run_at, j.id) >=",
        "marks move first, past one that runs there",
    ),
    "_expired_leases_past_head/fence/1": (
        "x.lease_until <= clock",
        "it is asked again where jobs are swept",
    ),
    "_park_group_backlog/call/1": (
        "pg_try_advisory_xact_lock",
        "the rows of those that have the places are locked, too",
    ),
    "_park_group_backlog/comparison/3": ("g.ready > target.group_limit", "looks at one group more"),
    "_park_group_backlog/comparison/5": ("h.run_at > clock", "looks at one group more"),
    "_park_group_backlog/comparison/7": ("> target.group_limit", "there is no surplus, either way"),
    "_park_group_backlog/fence/1": ("j.lease_until is null", "looks at one group more"),
    "_park_group_backlog/fence/2": ("h.lease_until is not null", "looks at one group more"),
    "_park_group_backlog/fence/4": ("x.lease_until is null", "who runs has turn 1"),
    "_park_group_backlog/fence/5": ("x.lease_until is null", "who runs has turn 1"),
    "_park_group_backlog/fence/6": (
        "x.lease_until is null",
        "nobody claims while the group is locked",
    ),
    "_lock_batch/clock/1": (
        "j.lease_until > _now()",
        "it is asked again where jobs are settled",
    ),
    "_next_in_groups/comparison/1": ("< target.group_limit", "no free place: 0, either way"),
    "_lock_limit_usage/clock/1": ("clock := _now()", "a lease more counts, for a moment"),
    "_lock_limit_usage/fence/1": ("r.lease_until is not null", "it is asked again just below"),
    "_maintain_queue/clock/1": ("_now()", "sweeps a little sooner"),
    "_maintain_queue/call/1": (
        "hashfloat8extended",
        "several sweep at once, and skip what others hold",
    ),
    "_record_link_outcome/comparison/1": (
        "j.run_at < 'infinity'",
        "_unpark_dependents is called, and finds nobody",
    ),
    "_record_link_outcome/fence/1": (
        "j.lease_until is null",
        "_unpark_dependents is called, and finds nobody",
    ),
    "_lock_group_batch/comparison/1": ("group_limit > 1", "with one place its first one may run"),
    "_head_is_stalled/fence/1": (
        "j.lease_until is null",
        "_park_group_backlog looks at what is free",
    ),
    "_sweep_lane/clock/2": ("greatest(interval '1 second'", "when the next sweep is due"),
    "_sweep_lane/clock/3": ("greatest(interval '1 second'", "when the next sweep is due"),
    "_sweep_lane/comparison/5": ("(last.head, last.head_id)", "the head, either way"),
    "_sweep_lane/comparison/6": ("oldest <= settled", "an id lower: the sweep begins no later"),
    "_reserve_key/clock/1": (
        "seen.until > _now()",
        "a window that ends while one waits for its row",
    ),
    "subscribe/clock/1": ("_now()", "nothing is decided by it"),
    "ack/clock/1": ("> _now()", "while one waits for its row, nobody else can have the job"),
    "ack_many/clock/1": ("> _now()", "as in ack"),
    "alter_queue/clock/1": ("created_at := _now()", "only a lower bound of its jobs' times"),
    "alter_queue/comparison/1": ("made.group_limit >", "looks for places, and finds none"),
    "create_queue/clock/1": ("created_at := _now()", "only a lower bound of its jobs' times"),
    "pause_children/fence/1": ("j.lease_until is null", "suspend asks again"),
    "promote/fence/1": ("j.lease_until is null", "who runs was due, and so is not in the future"),
    "require_lease/clock/1": ("> _now()", "as in ack"),
}
"""By their names: what stands there, so that a name cannot slip to another place; the reason."""
