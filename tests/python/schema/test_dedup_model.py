"""Compares generated sequences of calls on one dedup key with a reference model."""

from dataclasses import dataclass, field
from typing import Literal

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

Mode = Literal["ignore", "replace", "debounce"]

CLOCK = """
create or replace function pgq_sql._now() returns timestamptz language sql volatile
return timestamptz '2030-01-01 12:00:00+00' + current_setting('test.at')::interval"""
ENQUEUE = """
select job_id, outcome from pgq_sql.enqueue('q', to_jsonb(%s::int), dedup_key => 'k',
  dedup_mode => %s, dedup_for => make_interval(secs => %s),
  dedup_max_wait => make_interval(secs => %s))"""
JOBS = """
select job_id, payload, state = 'running',
  extract(epoch from run_at - '2030-01-01 12:00:00+00')::int
from pgq_sql.jobs order by job_id"""
KEY = """
select job_id, extract(epoch from until - '2030-01-01 12:00:00+00')::int from pgq_sql.dedup_keys"""


@dataclass(frozen=True)
class Call:
    """The dedup arguments of an enqueue."""

    mode: Mode
    dedup_for: int | None
    max_wait: int | None = None


@dataclass
class Job:
    payload: int
    run_at: int
    first: int
    """The time from which dedup_max_wait is counted."""
    running: bool = False
    failed: bool = False
    started: bool = False
    predecessor: int | None = None
    unparked: bool = False
    """The predecessor has ended, and no claim has evaluated the job since."""


@dataclass
class Model:
    """The live jobs and the holder of the key."""

    clock: int = 0
    last_id: int = 0
    calls: int = 0
    jobs: dict[int, Job] = field(default_factory=dict)
    holder: int | None = None
    until: int | None = None

    @property
    def held(self):
        if self.holder is None:
            return False
        return self.holder in self.jobs if self.until is None else self.until > self.clock

    def enqueue(self, call):
        self.calls += 1
        job = self.jobs.get(self.holder or 0) if self.held else None
        waits = job is not None and not job.running
        if self.held and (call.mode == "ignore" or (self.until is not None and not waits)):
            assert self.holder is not None
            return self.holder, "existing"
        window = None if call.mode == "debounce" else call.dedup_for
        ends = None if window is None else self.clock + window
        if job is not None and waits:
            assert self.holder is not None
            if call.mode == "debounce":
                first = self.clock if job.failed else job.first
                job.run_at = self.due(call, first, job.run_at)
                job.first = first
            else:
                job.first = self.clock
                job.run_at = min(job.run_at, self.clock) if job.failed else job.run_at
            if job.predecessor is not None or job.unparked:
                job.run_at, job.unparked = max(job.run_at, self.clock), False
            job.payload, job.failed = self.calls, False
            self.until = ends if self.until is None else self.until
            self.supersede(job.predecessor)
            return self.holder, "replaced"
        self.last_id += 1
        due = self.due(call, self.clock, self.clock) if call.mode == "debounce" else self.clock
        predecessor = self.holder if call.mode != "ignore" and self.holder in self.jobs else None
        self.jobs[self.last_id] = Job(self.calls, due, self.clock, predecessor=predecessor)
        self.holder, self.until = self.last_id, ends
        self.supersede(predecessor)
        return self.last_id, "inserted"

    def due(self, call, first, run_at):
        """Return a debounced job's run time. An overdue job keeps its position."""
        assert call.dedup_for is not None
        due = self.clock + call.dedup_for
        if call.max_wait is not None:
            due = min(due, first + call.max_wait)
        return due if due > self.clock else min(self.clock, run_at)

    def end(self, job_id, *, cancelled):
        ended = self.jobs.pop(job_id)
        for job in self.jobs.values():
            if job.predecessor == job_id:
                job.predecessor, job.run_at = ended.predecessor, max(job.run_at, self.clock)
                job.unparked = True
        if self.holder == job_id and (cancelled or self.until is None or self.until <= self.clock):
            self.holder, self.until = ended.predecessor, None

    def supersede(self, job_id):
        """Cancel a job that has a successor and has run or is due later. Return whether it was."""
        job = self.jobs.get(job_id)
        successor = next((one for one in self.jobs.values() if one.predecessor == job_id), None)
        if job is None or job.running or successor is None:
            return False
        if not job.started and job.run_at <= max(successor.run_at, self.clock):
            return False
        self.end(job_id, cancelled=True)
        self.supersede(job.predecessor)
        return True


def ready(model):
    """Return the id of the job that a claim should take."""
    waiting = [
        (job.run_at, job_id)
        for job_id, job in model.jobs.items()
        if not job.running and job.predecessor is None and job.run_at <= model.clock
    ]
    return min(waiting)[1] if waiting else None


def apply(conn, model, step, leases):
    """Apply a step to the database and the model, and compare the results."""
    if isinstance(step, int):
        model.clock += step
        conn.execute("select set_config('test.at', %s, true)", [f"{model.clock} s"])
    elif isinstance(step, Call):
        row = conn.execute(
            ENQUEUE, [model.calls + 1, step.mode, step.dedup_for, step.max_wait]
        ).fetchone()
        assert row == model.enqueue(step)
    elif step == "claim":
        rows = conn.execute("select job_id, token from pgq_sql.claim('q', 'w')").fetchall()
        expected = ready(model)
        for job in model.jobs.values():
            job.unparked &= job.run_at > model.clock
        assert [job_id for job_id, _ in rows] == ([] if expected is None else [expected])
        for job_id, token in rows:
            leases[job_id] = token
            model.jobs[job_id].running = model.jobs[job_id].started = True
    elif step == "cancel":
        if model.jobs:
            job_id = max(model.jobs)
            assert conn.execute("select pgq_sql.cancel(%s)", [job_id]).fetchone() == ("cancelled",)
            model.end(job_id, cancelled=True)
    elif running := [job_id for job_id, job in model.jobs.items() if job.running]:
        job_id = running[0]
        if step == "ack":
            conn.execute("select pgq_sql.ack(%s, %s)", [job_id, leases[job_id]])
            model.end(job_id, cancelled=False)
        else:
            query = f"select pgq_sql.{step}(%s, %s, delay => '3 s')".encode()
            row = conn.execute(query, [job_id, leases[job_id]]).fetchone()
            job = model.jobs[job_id]
            job.running, job.run_at = False, model.clock + 3
            job.failed |= step == "retry"
            returned = "retried" if step == "retry" else "released"
            assert row == ("cancelled" if model.supersede(job_id) else returned,)


SECONDS = st.integers(0, 12)
CALLS = st.one_of(
    st.builds(Call, st.sampled_from(["ignore", "replace"]), st.none() | SECONDS),
    st.builds(Call, st.just("debounce"), SECONDS, st.none() | SECONDS),
)
# An integer step advances the clock by that many seconds.
STEPS = st.lists(
    CALLS | SECONDS | st.sampled_from(["claim", "ack", "retry", "release", "cancel"]),
    min_size=2,
    max_size=25,
)


@pytest.mark.parametrize("examples", [80, pytest.param(1000, marks=pytest.mark.lab)])
def test_matches_the_model(conn, examples):
    conn.execute(CLOCK.encode())
    conn.execute("set test.at = '0'")
    conn.execute(
        "select pgq_sql.create_queue('q', max_attempts => 99, visibility_timeout => '1 h')"
    )

    @settings(
        max_examples=examples,
        derandomize=True,
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow],
    )
    @given(STEPS)
    def check(steps):
        model, leases = Model(), {}
        with conn.transaction(force_rollback=True):
            conn.execute("alter sequence pgq_sql.job_id_seq restart")
            for step in steps:
                apply(conn, model, step, leases)
                jobs = [
                    (job_id, job.payload, job.running, job.run_at)
                    for job_id, job in sorted(model.jobs.items())
                ]
                assert conn.execute(JOBS).fetchall() == jobs
                held = [(model.holder, model.until)] if model.held else []
                assert conn.execute(KEY).fetchall() == held

    check()
