"""Result rows of the SQL functions. The fields match the result columns, in order."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any

from ._sql_interface._action_outcomes import CHANGED
from .words import (
    Backoff,
    Ended,
    Extended,
    Made,
    Misfire,
    Overlap,
    Saved,
    Severity,
    Signalled,
    State,
    StepRetried,
    Substate,
    Waited,
    WaitedForAny,
    WaitedForChildren,
)


@dataclass(frozen=True, slots=True)
class Unreadable:
    """Takes the place of a payload, headers, progress or result that could not be decoded.

    The other fields and rows of the call are returned as usual.
    """

    text: str
    """The stored JSON text. If it has no Unicode equivalent, its non-ASCII bytes are escaped."""
    error: Exception = field(compare=False)
    """The exception that the decoder raised."""

    def __repr__(self) -> str:
        # The text and the error's message may be large or confidential.
        return f"<Unreadable: {type(self.error).__name__}, {len(self.text)} characters>"


@dataclass(frozen=True, slots=True)
class Enqueued:
    """The result of `enqueue`."""

    job_id: int
    outcome: Made


@dataclass(frozen=True, slots=True)
class Job:
    """A claimed job, leased until `lease_until`. Settle it with `job_id` and `token`."""

    job_id: int
    token: int
    queue: str
    payload: Any
    headers: dict[str, Any] | None
    attempt: int
    max_attempts: int
    priority: int
    group_key: str | None
    run_at: datetime
    enqueued_at: datetime
    lease_until: datetime
    observed_at: datetime
    """The database time of the claim. Measure the lease from this, not from the local clock."""
    last_error: str | None
    parent_id: int | None
    children: int | None
    """The number of children if all have finished (see `child_results`), otherwise None."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result for one job of a batch call. `ordinal` is its input position, starting at 1."""

    ordinal: int
    job_id: int
    outcome: str


@dataclass(frozen=True, slots=True)
class QueuePoll:
    """A queue that `poll_queues` found for the name or pattern at position `ordinal`."""

    ordinal: int
    queue: str
    due_in: timedelta | None
    """The time until the queue needs a claim, or None if nothing is pending."""


@dataclass(frozen=True, slots=True)
class Heartbeat:
    """The result of `heartbeat`. `lease_until` is None unless the outcome is 'extended'."""

    outcome: Extended
    lease_until: datetime | None
    observed_at: datetime


@dataclass(frozen=True, slots=True)
class Extension:
    """The result of `heartbeat_many` for one job."""

    ordinal: int
    job_id: int
    outcome: Extended
    lease_until: datetime | None
    observed_at: datetime


@dataclass(frozen=True, slots=True)
class SavedStep:
    """The result of `save_step`. `value` is the stored one, which an earlier call may have set."""

    value: Any
    outcome: Saved


@dataclass(frozen=True, slots=True)
class FailedStep:
    """The result of `fail_step`. After the outcome 'retry', release the job with `delay`."""

    outcome: StepRetried
    attempts: int | None
    delay: timedelta | None
    failure: dict[str, Any] | None
    """After the outcome 'failed', the stored `exception`, `message` and `data`."""


@dataclass(frozen=True, slots=True)
class StepFailure:
    """A step that has used some of its own attempts, and its last failure."""

    name: str
    outcome: str
    """retrying, failed, or saved if a later attempt has succeeded."""
    attempts: int
    max_attempts: int
    followed: bool
    """Whether a step or wait began after the final failure, so that a redrive keeps it."""
    exception: str | None
    message: str | None
    data: Any
    failed_at: datetime


@dataclass(frozen=True, slots=True)
class RetryState:
    """What a consumer that counts its own retries has stored with `save_retry_state`."""

    retries: int
    failures: int
    """The number of the latest retries that had an error."""
    state: Any


@dataclass(frozen=True, slots=True)
class ChildrenWait:
    """The result of `wait_for_children`. After 'waiting', the caller no longer holds the job."""

    outcome: WaitedForChildren
    children: int | None


@dataclass(frozen=True, slots=True)
class Wait:
    """The result of `wait_for`. After the outcome 'waiting', the caller no longer holds the job."""

    outcome: Waited
    value: Any
    """The value of the signal if the outcome is 'signalled'."""
    deadline: datetime | None


@dataclass(frozen=True, slots=True)
class AnyWait:
    """The result of `wait_for_any`. After 'waiting', the caller no longer holds the job."""

    outcome: WaitedForAny
    signal: str | None
    """The name of the signal that ended the wait, if the outcome is 'signalled'."""
    value: Any
    deadline: datetime | None


@dataclass(frozen=True, slots=True)
class SentSignal:
    """The result of `signal_by_external_id`. `job_id` is None if no job has the external id."""

    job_id: int | None
    outcome: Signalled


@dataclass(frozen=True, slots=True)
class SignalStatus:
    """The result of `explain_signal`."""

    too_late: str | None
    """'timed out', 'dead' or 'expired' if the signal came too late."""
    waiting_for: list[str]
    """The signals of the job's open waits, other than sleeps."""


@dataclass(frozen=True, slots=True)
class WaitState:
    """A wait or sleep of a job."""

    name: str
    outcome: str
    """'waiting', 'signalled' or 'timed out'."""
    signals: list[str]
    sleep: bool
    deadline: datetime | None


@dataclass(frozen=True, slots=True)
class Step:
    """A "step", "wait" or "signal" of a job, or the final "failure" of a step, as `kind` says."""

    kind: str
    name: str
    outcome: str
    """A step is saved; a wait is waiting, signalled or timed out; a signal stored or delivered."""
    value: Any
    signal: str | None
    """The name of the signal that ends a wait."""
    deadline: datetime | None
    """When a wait times out, or None if it does not."""
    created_at: datetime
    ended_at: datetime | None


@dataclass(frozen=True, slots=True)
class Swept:
    """A maintenance task of `sweep` and the number of items that it processed.

    A last item with the task "unfinished" means that work may be left.
    """

    task: str
    count: int


@dataclass(frozen=True, slots=True)
class Letter:
    """A dead letter replayed by `redrive_queue`. `job_id` is its job, or None in a dry run."""

    ordinal: int
    letter_id: int
    queue: str
    job_id: int | None


@dataclass(frozen=True, slots=True)
class TreeJob:
    """A job of `enqueue_tree`. `ordinal` starts at 1, and parents precede their children."""

    ordinal: int
    job_id: int
    parent_id: int | None
    outcome: Made


class _ResultMark:
    """Holds a mark outside a row's fields, so that equality, `asdict` and pickles ignore it."""

    __slots__ = ("_no_result",)

    def _mark_no_result(self) -> None:
        """Record that the result is SQL NULL. JSON null also arrives as None."""
        object.__setattr__(self, "_no_result", True)

    def _has_no_result(self) -> bool:
        return hasattr(self, "_no_result")


@dataclass(frozen=True, slots=True)
class Child(_ResultMark):
    """The outcome of a child job, with its result or its last error."""

    child_id: int
    outcome: Ended | None
    result: Any
    error: str | None


@dataclass(frozen=True, slots=True)
class ChildCount:
    """The numbers of a job's children. `unfinished` includes `suspended`."""

    job_id: int
    total: int
    unfinished: int
    suspended: int
    dead: int
    cancelled: int = 0
    """This includes the children that were cancelled because a child of their own died."""


@dataclass(frozen=True, slots=True)
class JobResult:
    """Whether and how a job has ended. `state` is live, done, cancelled or dead."""

    state: str
    kept: bool
    """False for a live job whose result will be discarded, and for a done job without one."""
    result: Any
    reason: str | None
    error: str | None
    letter_id: int | None


@dataclass(frozen=True, slots=True)
class FailedAttempt:
    """An entry of a job's error history, with the columns of the view `job_errors`."""

    job_id: int
    queue: str
    number: int
    failed_job_id: int
    attempt: int | None
    failed_at: datetime | None
    worker: str | None
    error: str | None
    details: Any


@dataclass(frozen=True, slots=True)
class ErrorCount:
    """The number of jobs that died in queue `origin` with similar errors, and an example's id."""

    origin: str
    dead_letter_queue: str | None
    reason: str
    pattern: str | None
    count: int
    first_dead_at: datetime
    last_dead_at: datetime
    job_id: int
    exact: bool


@dataclass(frozen=True, slots=True)
class RetryingCount:
    """The number of a queue's retrying jobs with similar errors, and one job's message and id."""

    queue: str
    pattern: str | None
    count: int
    example: str | None
    job_id: int
    max_attempt: int
    next_run_at: datetime
    exact: bool


@dataclass(frozen=True, slots=True)
class SubstateCount:
    """The numbers of a queue's jobs in each substate. They are lower bounds unless `exact`."""

    queue: str
    retrying: int
    sleeping: int
    awaiting_signal: int
    exact: bool


@dataclass(frozen=True, slots=True)
class JobEstimate:
    """The estimated number of jobs that have the same queue, task, group, state and substate."""

    queue: str
    task: str | None
    group_key: str | None
    state: State
    substate: Substate | None
    jobs: int
    large: bool


@dataclass(frozen=True, slots=True)
class LetterCount:
    """The number of dead letters from queue `origin` that are in its dead-letter queue."""

    origin: str
    dead_letter_queue: str
    count: int
    exact: bool


@dataclass(frozen=True, slots=True)
class RetryWindow:
    """The sum of a queue's retry delays with the lowest, the mean and the highest jitter."""

    shortest: timedelta
    mean: timedelta
    longest: timedelta


@dataclass(frozen=True, slots=True)
class WaitReason:
    """A reason why a job is not running, the job that it waits for, and when the reason ends."""

    reason: str
    detail: str
    blocking_job_id: int | None
    until: datetime | None


@dataclass(frozen=True, slots=True)
class JobLink:
    """Job `waits_for` is a "child" or a "dependency" of `job_id`, as `kind` says."""

    job_id: int
    waits_for: int
    kind: str


@dataclass(frozen=True, slots=True)
class ScheduleState:
    """A row of the view `schedules`. If a job option is None, the queue's setting applies."""

    name: str
    queue: str
    cron: str | None
    every: timedelta | None
    timezone: str | None
    payload: Any
    headers: dict[str, Any] | None
    priority: int
    misfire: Misfire
    misfire_window: timedelta | None
    overlap: Overlap
    max_attempts: int | None
    visibility_timeout: timedelta | None
    expires_in: timedelta | None
    retry_backoff: Backoff | None
    retry_factor: float | None
    retry_delay: timedelta | None
    retry_max_delay: timedelta | None
    retry_jitter: tuple[float, float] | None
    group_key: str | None
    dedup_key: str | None
    paused: bool
    next_run_at: datetime | None
    """None while the schedule is paused or dormant."""
    last_run_at: datetime | None
    last_job_id: int | None
    last_skip_at: datetime | None
    last_error: str | None
    changed_at: datetime
    options: dict[str, Any]
    """The JSON values of the view `schedule_options`."""
    dormant_since: datetime | None = None
    """When its service began to run without the schedule, or None if it is not dormant."""


@dataclass(frozen=True, slots=True)
class ScheduleRun:
    """The result of `run_schedule`. Unless a job was inserted, `job_id` is the job in the way."""

    job_id: int
    outcome: str


@dataclass(frozen=True, slots=True)
class DeclaredSchedule:
    """What `declare_schedules` did with one schedule."""

    name: str
    outcome: str


@dataclass(frozen=True, slots=True)
class BlockedGroup:
    """A dead job that blocks its group."""

    queue: str
    group_key: str
    job_id: int
    error: str | None
    dead_at: datetime


@dataclass(frozen=True, slots=True)
class GroupBacklog:
    """The number of a group's live jobs, and the reason why its next job does not start."""

    group_key: str
    jobs: int
    running: int
    exact: bool
    """False if the counts are lower bounds."""
    sampled: bool
    """True if the list may omit a larger group."""
    reason: str | None
    """A reason of `explain_job`, or None if nothing holds the group back."""
    detail: str | None
    blocking_job_id: int | None
    until: datetime | None


@dataclass(frozen=True, slots=True)
class GroupSettings:
    """A group that is paused or has limits of its own. For None, the queue's limit applies."""

    queue: str
    group_key: str
    group_limit: int | None
    rate_limit: int | None
    rate_interval: timedelta | None
    paused: bool
    paused_until: datetime | None
    """None if the group is not paused or the pause has no end."""


@dataclass(frozen=True, slots=True)
class LimitInfo:
    """A row of the view `named_limits`."""

    name: str
    amount: int
    per: timedelta
    used: int
    """The sum of the costs that were claimed in the current window."""
    paused: bool
    paused_until: datetime | None
    """None if the limit is not paused or the pause has no end."""
    queues: list[str]
    """The queues that use the limit."""
    waiting: list[str]
    """The queues that wait in the limit's line, in its order."""


@dataclass(frozen=True, slots=True)
class JobState:
    """A snapshot of a live, dead or done job. Fields that do not apply to its state are None."""

    job_id: int
    queue: str
    state: State
    priority: int
    run_at: datetime
    enqueued_at: datetime
    expires_at: datetime | None
    attempt: int
    max_attempts: int
    token: int
    worker: str | None
    lease_until: datetime | None
    last_error: str | None
    visibility_timeout: timedelta | None
    retry_backoff: str | None
    retry_factor: float | None
    retry_delay: timedelta | None
    retry_max_delay: timedelta | None
    retry_jitter: tuple[float, float] | None
    dedup_key: str | None
    group_key: str | None
    parent_id: int | None
    waits_for: int | None
    """The id of the job that this job is currently waiting for."""
    redrives: int
    headers: dict[str, Any] | None
    payload: Any
    progress: Any
    result: Any
    reason: str | None
    """The reason why the job was dead-lettered."""
    ended_at: datetime | None


@dataclass(frozen=True, slots=True)
class JobChange:
    """The result of `change_jobs` for one job. `next_cursor` is None in the last batch."""

    job_id: int
    outcome: str
    next_cursor: str | None

    @property
    def changed(self) -> bool:
        """Whether the action changed the job. Otherwise `outcome` says why it was skipped."""
        return self.outcome in CHANGED


@dataclass(frozen=True, slots=True)
class JobCount:
    """The number of jobs in one queue and state."""

    queue: str
    state: State
    count: int


@dataclass(frozen=True, slots=True)
class QueueState:
    """Statistics of a queue. If `exact` is false, at least one count is a lower bound."""

    queue: str
    paused: bool
    ready: int
    scheduled: int
    waiting: int
    """Jobs that are waiting for a group slot or for other jobs."""
    suspended: int
    running: int
    dead: int
    oldest_ready: timedelta | None
    """How long the oldest ready job has been due."""
    done_last_minute: int | None
    """None if the queue keeps no history."""
    dead_last_minute: int
    exact: bool


@dataclass(frozen=True, slots=True)
class QueueFigures:
    """A row of `queue_metrics`. If `dropped` is true, the figures of `QueueState` are None."""

    queue: str
    dropped: bool
    paused: bool | None
    ready: int | None
    scheduled: int | None
    waiting: int | None
    suspended: int | None
    running: int | None
    dead: int | None
    exact: bool | None
    oldest_ready: timedelta | None
    retrying: int
    sleeping: int
    awaiting_signal: int
    substates_exact: bool
    retrying_attempts: int
    """The highest number of attempts that a retrying job has used."""
    dead_letter_queue: str | None
    dead_letters: int
    dead_letters_exact: bool
    deaths: int
    """All jobs that have died in the queue, including dead letters and deleted dead jobs."""
    last_death_at: datetime | None


@dataclass(frozen=True, slots=True)
class SeriesPoint:
    """One step of `queue_series`. A time is None if nothing was measured."""

    start_at: datetime
    completed: int
    retried: int
    dead: int
    backlog: int | None
    """The largest sampled number of ready jobs, or None if no sample was taken."""
    oldest_ready: timedelta | None
    avg_wait: timedelta | None
    """The mean time from when a job was due until it was claimed."""
    max_wait: timedelta | None
    avg_run: timedelta | None
    """The mean duration of a handler call."""
    max_run: timedelta | None


@dataclass(frozen=True, slots=True)
class CrashingJob:
    """A row of `crashing_jobs`. The job has crashed `crashes` times in a row."""

    queue: str
    task: str | None
    job_id: int
    crashes: int


@dataclass(frozen=True, slots=True)
class BacklogLimit:
    """A row of `backlog_limits`: a limit or a pause for which jobs of a queue are waiting."""

    queue: str
    reason: str
    detail: str


@dataclass(frozen=True, slots=True)
class Stall:
    """A row of `stall_metrics`. `duration` is 0 if the queue has no stall of this kind."""

    queue: str
    kind: str
    duration: timedelta


@dataclass(frozen=True, slots=True)
class TaskStats:
    """A row of `task_stats`. A time is None if nothing was measured."""

    queue: str
    task: str | None
    """None in the row that sums the queue's other jobs."""
    queued: int
    """The live jobs that are not running, including the retrying ones."""
    running: int
    retrying: int
    dead: int
    exact: bool
    """False if the four counts above are lower bounds."""
    completed: int
    failed: int
    """The attempts that a worker retried or dead-lettered in the period."""
    avg_run: timedelta | None
    max_run: timedelta | None


@dataclass(frozen=True, slots=True)
class WorkerState:
    """A row of the view `workers`."""

    worker: str
    instance: str
    state: str
    """live, stalled, silent or stopped."""
    host: str | None
    pid: int | None
    version: str | None
    queues: list[str]
    concurrency: int | None
    running: int | None
    problem: str | None
    first_seen_at: datetime
    last_seen_at: datetime
    busy_since: datetime | None
    """Since when the worker has had running jobs without finishing any."""


@dataclass(frozen=True, slots=True)
class Route:
    """A subscription that matches a topic."""

    queue: str
    pattern: str


@dataclass(frozen=True, slots=True)
class Finding:
    """A problem reported by `doctor`, with a hint on how to fix it."""

    severity: Severity
    finding: str
    subject: str
    detail: str
    hint: str


@dataclass(frozen=True, slots=True)
class Shard:
    """A shard, and whether its router can connect to it. `conninfo` contains no credentials."""

    shard: int
    conninfo: str
    schema: str
    reachable: bool
    schema_version: str | None
    error: str | None


@dataclass(frozen=True, slots=True)
class ShardAddress:
    """The location of a shard. `conninfo` contains no credentials."""

    shard: int
    conninfo: str
    schema: str
