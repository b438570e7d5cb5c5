"""Mutants that break no guarantee, so no test is expected to detect them."""

# ruff: noqa: E501

EQUIVALENT = {
    "_lock_recoverable_jobs/comparison/l.attempt > _crashes_until_isolated()": "only saves a lookup",
    "_advance_tail/clock/_now() + greatest(interval '1 second', 20 * (_now() - clock))": (
        "changes only when the next sweep is due"
    ),
    "_advance_tail/clock/_now() - clock": "changes only when the next sweep is due",
    "_advance_tail/comparison/(j.run_at, j.id) < (last.head, last.head_id)": (
        "the tail equals the head either way"
    ),
    "_advance_tail/comparison/oldest <= horizon": "a lower id only lengthens the next sweep",
    "_advance_heads/comparison/(j.run_at, j.id) > (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))": (
        "writes a redundant watermark"
    ),
    "_advance_heads/comparison/j.run_at < horizon": "moves a boundary by one microsecond",
    "_apply_import/clock/_now() (after r.depth) = 1 then)": "due for a sweep either way",
    "_apply_import/clock/_now() (after r.number = 1 then)": "due for a sweep either way",
    "_apply_import/clock/_now() (after select _imported_id(r.job_id), r.failed_at,)": (
        "due for a sweep either way"
    ),
    "_apply_on_dead/lock/for update skip locked": "_evaluate_dependencies has locked the rows",
    "_apply_on_dead/wait/skip locked (after j.id for update)": (
        "_evaluate_dependencies has locked the rows"
    ),
    "_backlogged_groups/comparison/g.ready > target.group_limit": "examines an extra group",
    "_backlogged_groups/comparison/h.run_at > clock": "examines an extra group",
    "_backlogged_groups/fence/h.lease_until is not null": "examines an extra group",
    "_backlogged_groups/fence/j.lease_until is null": "examines an extra group",
    "_backoff/comparison/(attempt - 1) * ln(factor) >= ln(cap) - ln(base)": (
        "both branches return the cap at the boundary"
    ),
    "_blocked_in_group/comparison/(h.group_position, h.id) < (_group_position(holder), holder.id)": (
        "the job is due, so it cannot match itself"
    ),
    "_clear_side_rows/lock/for update (after e.number = 1)": (
        "the delete also locks the first error before the others"
    ),
    "_clear_side_rows/lock/for update (after is not null)": (
        "the delete waits for the same rows, and a sweep skips the others"
    ),
    "_defer_group_unparks/comparison/(j.run_at, j.id) >= ('infinity', 0)": "no job has the id 0",
    "_has_late_jobs/comparison/(j.run_at, j.id) >= (greatest(p.bucket, m.tail), 0)": (
        "no job has the id 0"
    ),
    "_has_late_jobs/comparison/(j.run_at, j.id) < (m.head, m.head_id)": (
        "_first_due_at also finds the job at the head"
    ),
    "_lease_in_rounds/fence/y.lease_until is null": "a claimed row has a different ctid",
    "_delete_for_replace/fence/deleted.token > 0": "a job that was never claimed is no suspect",
    "_delete_links/lock/for update skip locked": "the delete locks the same rows",
    "_evaluate_dependencies/comparison/j.run_at < 'infinity'": "a suspended job stays suspended",
    "_evaluate_dependencies/fence/j.lease_until is null (after < 'infinity' and)": (
        "a running job whose children have ended gets the same values after its release"
    ),
    "_evaluate_dependencies/lock/for update skip locked": (
        "the claim also locks the job, and a new child resets its evaluation"
    ),
    "_expire_in_queue/comparison/(j.run_at, j.id) < (coalesce(m.head, 'infinity'), coalesce(m.head_id, 9223372036854775807))": (
        "only finds an expired job at the head sooner"
    ),
    "_expired_leases_past_head/comparison/(h.run_at, h.id) >= (coalesce(head, '-infinity'), coalesce(_expired_leases_past_head.head_id, 0))": (
        "the first query returns the job at the head"
    ),
    "_expired_leases_past_head/fence/x.lease_until <= clock": "_lock_recoverable_jobs repeats the check",
    "_explain_limits/fence/j.lease_until is not null": "the count checks each lease again",
    "_first_in_groups/comparison/w.run_at <= clock": "falls back to _next_in_groups",
    "_free_slots/comparison/w.run_at <= clock": "unparks extra jobs, but claims enforce the limit",
    "_group_may_start/clock/_now()": "the next round finds a job that became due meanwhile",
    "_group_limits/comparison/u.total >= l.rate_limit (after not null or)": (
        "both branches return 0 at the boundary"
    ),
    "_head_is_stalled/fence/j.lease_until is null": "_park_blocked_groups repeats the check",
    "_interface/grant/_now": "_now only returns the time",
    "_lock_batch/clock/j.lease_until > _now()": "the settling statement repeats the check",
    "_lock_jobs/fence/j.lease_until is null": "the next statement locks the other jobs too",
    "_lock_limit_usage/clock/_now()": "briefly counts an expired lease",
    "_lock_limit_usage/fence/j.lease_until is not null (after clock) j where)": "a later statement repeats the check",
    "_lost_race/fence/j.lease_until is null (after = due_job and)": (
        "the claim runs, and checks the lease itself"
    ),
    "_own_run_at/comparison/j.resume_at < j.run_at": "the two times are equal at the boundary",
    "_park_group_jobs/fence/x.lease_until is null (after _turn_holds_slot() and x.run_at <= clock and)": (
        "the group lock excludes claims"
    ),
    "_park_group_jobs/fence/x.lease_until is null (after _turn_unparked() and x.run_at <= clock and)": (
        "a running job is a slot holder"
    ),
    "_park_group_jobs/fence/x.lease_until is null (after clock and x.run_at <= clock and)": (
        "a running job is a slot holder"
    ),
    "_record_link_outcome/comparison/j.run_at < 'infinity'": "_unpark_dependents then finds no job",
    "_record_link_outcome/fence/j.lease_until is null": "_unpark_dependents then finds no job",
    "_reenter_job/comparison/stored.run_at < earliest": (
        "at the boundary, the job has the same run time and group position either way"
    ),
    "_reenter_job/comparison/stored.run_at > earliest": (
        "at the boundary, the job has the same run time and group position either way"
    ),
    "_reserve_key/clock/existing.until > _now()": (
        "affects only a window that ends during the lock wait"
    ),
    "_choose_candidates/clock/_now() (after else clock :=)": "an earlier time only lowers the tail",
    "_choose_candidates/comparison/target.group_limit > 1": "the candidates are already in that order",
    "_begin_claim/clock/_pause_end(id) > _now()": "affects only a pause that ends during the claim",
    "_reset_side_rows/fence/r.token = 0": "the job's other rows are of ended attempts",
    "_settle_mixed/clock/j.lease_until > _now()": "the settling statement repeats the check",
    "_try_lock_ready/fence/y.lease_until is null": "the claiming update repeats the check",
    "_try_sweep_lock/call/pg_try_advisory_xact_lock(key)": (
        "concurrent sweeps skip each other's rows"
    ),
    "_wake_postponed_jobs/comparison/p.run_at > after (after = queue_id and)": (
        "the job is already due at the boundary"
    ),
    "ack/clock/j.lease_until > _now()": "the job cannot be claimed while ack waits for its row",
    "ack_many/clock/j.lease_until > _now()": "same reason as for ack",
    "alter_queue/clock/_now()": "only a lower bound for run_at",
    "alter_queue/comparison/updated.group_limit > before.group_limit": (
        "searches for free slots and finds none"
    ),
    "create_queue/clock/_now()": "only a lower bound for run_at",
    "fail_step/clock/_now() + interval '10 minutes'": "changes only when a sweep checks the row",
    "fail_step/lock/for update": (
        "the job's lock excludes other writers, and a sweep changes only the row's sweep_at"
    ),
    "pause_children/fence/j.lease_until is null": "suspend repeats the check",
    "promote/fence/j.lease_until is null": "a running job is already due",
    "require_lease/clock/j.lease_until > _now()": "same reason as for ack",
    "resume_group/clock/paused_until = _now()": "the pause has ended either way",
    "set_group_limits/clock/_now()": "changes only when a sweep deletes the unused row",
    "settle_and_claim/clock/_now() (after queues[1]; observed_at :=)": (
        "the call has not waited for a row lock, and returns no run_at to compare"
    ),
    "subscribe/clock/_now()": "the timestamp is informational",
    "_apply_import/clock/_now() (after state) select _imported_id(r.job_id),)": (
        "due for a sweep either way"
    ),
    "save_retry_state/clock/_now() + interval '10 minutes'": (
        "changes only when a sweep checks the row"
    ),
    "_next_claim/clock/_now() (after when deferred then)": (
        "both times have passed when the delay is computed"
    ),
    "_next_claim/clock/run_at <= _now()": (
        "a job that becomes due during the call is reported as by a faster call"
    ),
    "_cancel_superseded/fence/j.lease_until is null": "a running job has at least one attempt",
    "_flag_linked/fence/j.lease_until is not null (after > 0 and)": (
        "all children of the queued parent have ended, so another evaluation changes nothing"
    ),
    "_slowly_failing_jobs/comparison/j.run_at <= last_run.failed_at + last_run.run_time": (
        "moves a boundary by one microsecond"
    ),
    "_slowly_failing_jobs/fence/j.lease_until is not null (after not null)::integer where)": (
        "only saves reading the histories of jobs without a long attempt"
    ),
    "_recheck_dead_jobs/clock/_now()": "affects only a keep_dead that is shorter than one sweep",
    "_use_existing_child/clock/_now()": "affects only a retention that ends during the lock wait",
    "_yield_slot_to_children/fence/j.lease_until is null": "a running job is already due",
    "_apply_definition/clock/_now()": "the timestamp is informational",
    "_end_leases/clock/j.run_at > _now()": "a job that is due keeps its position without its slot",
    "_end_leases/comparison/q.group_limit > 1": "_free_tenant_slots repeats the check",
    "_insert_new_batch/clock/_now()": "matters only after a lock wait of a minute, and polls find the job",
    "_next_in_tenants/comparison/(-j.lane_id, _group_position(j), j.id) > (-parked.lane_id, parked.group_position, parked.id)": (
        "the job is due, so it is not the parked one"
    ),
    "_next_in_tenants/comparison/target.group_limit < unlimited()": "only saves a count",
    "_outage/fence/s.token > 0 (after '294276-01-01Z', _lane_sample_size()) s where)": (
        "only saves examining the jobs that have never run"
    ),
    "_outage/fence/s.token > 0 (after ) s where)": (
        "only saves examining the jobs that have never run"
    ),
    "_outage/fence/s.token > 0 (after clock, _lane_sample_size()) s where)": (
        "only saves examining the jobs that have never run"
    ),
    "_resolve_schedule/clock/_now()": (
        "the next report handles a worker that falls silent during the call"
    ),
    "apply_task_options/clock/j.lease_until > _now()": (
        "the token still fences a lease that expires during the call"
    ),
    "pause_limits/lock/for update": "the delete locks the same rows, in the order of its index",
    "_claim_under_limits/clock/_limited_until(target) > _now()": "no lock wait precedes it",
    "_claim_under_limits/clock/next_run_at(queue) <= _now()": "no lock wait precedes it",
    "_declare_definition/clock/_now()": (
        "a worker that falls silent during the lock wait counts as live, as in a faster call"
    ),
    "_explain_group/fence/subject.lease_until is null": "a running job is ahead as a slot holder",
    "_rotate_groups/comparison/target.group_limit > 1": "the group's own slots are checked next",
    "_scan_in_turn/comparison/target.group_limit > 1": "_is_tenant repeats the check",
    "restore_job/clock/d.keep_until > _now()": (
        "affects only a retention that ends during the lock wait"
    ),
}
"""Maps the name of each mutant to the reason."""
