"""Any course of calls with one dedup key, against a model that says in few words who has it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

if TYPE_CHECKING:
    from support.servers import Connection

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
    """An enqueue; `stays` and `most` are dedup_for and dedup_max_wait."""

    mode: Mode
    stays: int | None
    most: int | None = None


Step = Call | int | Literal["claim", "ack", "retry", "cancel"]
"""An integer lets so many seconds pass."""


@dataclass
class Job:
    payload: int
    run_at: int
    first: int
    """When it was enqueued, or the first call that is waiting for it."""
    running: bool = False
    failed: bool = False


@dataclass
class Model:
    """Who has the key, and what waits."""

    clock: int = 0
    made: int = 0
    calls: int = 0
    jobs: dict[int, Job] = field(default_factory=dict)
    holder: int | None = None
    until: int | None = None

    @property
    def held(self) -> bool:
        if self.holder is None:
            return False
        return self.holder in self.jobs if self.until is None else self.until > self.clock

    def enqueue(self, call: Call) -> tuple[int, str]:
        self.calls += 1
        job = self.jobs.get(self.holder or 0) if self.held else None
        waits = job is not None and not job.running
        if self.held and (call.mode == "ignore" or (self.until is not None and not waits)):
            assert self.holder is not None
            return self.holder, "existing"
        window = None if call.mode == "debounce" else call.stays
        ends = None if window is None else self.clock + window
        if job is not None and waits:
            assert self.holder is not None
            if call.mode == "debounce":
                first = self.clock if job.failed else job.first
                job.run_at = self.due(call, first, job.run_at)
                job.first = first
            else:
                job.first = self.clock
            job.payload, job.failed = self.calls, False
            self.until = ends if self.until is None else self.until
            return self.holder, "replaced"
        self.made += 1
        due = self.due(call, self.clock, self.clock) if call.mode == "debounce" else self.clock
        self.jobs[self.made] = Job(self.calls, due, self.clock)
        self.holder, self.until = self.made, ends
        return self.made, "inserted"

    def due(self, call: Call, first: int, place: int) -> int:
        """When a job runs that is put off: once it is overdue it keeps its place."""
        assert call.stays is not None
        due = self.clock + call.stays
        if call.most is not None:
            due = min(due, first + call.most)
        return due if due > self.clock else min(self.clock, place)

    def end(self, job_id: int, *, undone: bool) -> None:
        del self.jobs[job_id]
        if self.holder == job_id and (undone or self.until is None or self.until <= self.clock):
            self.holder = self.until = None


def ready(model: Model) -> int | None:
    """The job that a claim finds."""
    waiting = [
        (job.run_at, job_id)
        for job_id, job in model.jobs.items()
        if not job.running and job.run_at <= model.clock
    ]
    return min(waiting)[1] if waiting else None


def play(conn: Connection, model: Model, step: Step, leases: dict[int, int]) -> None:
    """Do it to both, and compare what they answer."""
    if isinstance(step, int):
        model.clock += step
        conn.execute("select set_config('test.at', %s, true)", [f"{model.clock} s"])
    elif isinstance(step, Call):
        row = conn.execute(ENQUEUE, [model.calls + 1, step.mode, step.stays, step.most]).fetchone()
        assert row == model.enqueue(step)
    elif step == "claim":
        rows = conn.execute("select job_id, token from pgq_sql.claim('q', 'w')").fetchall()
        found = [(int(str(job_id)), int(str(token))) for job_id, token in rows]
        expected = ready(model)
        assert [job_id for job_id, _ in found] == ([] if expected is None else [expected])
        for job_id, token in found:
            leases[job_id] = token
            model.jobs[job_id].running = True
    elif step == "cancel":
        if model.jobs:
            job_id = max(model.jobs)
            assert conn.execute("select pgq_sql.cancel(%s)", [job_id]).fetchone() == ("cancelled",)
            model.end(job_id, undone=True)
    elif running := [job_id for job_id, job in model.jobs.items() if job.running]:
        job_id = running[0]
        if step == "ack":
            conn.execute("select pgq_sql.ack(%s, %s)", [job_id, leases[job_id]])
            model.end(job_id, undone=False)
        else:
            conn.execute("select pgq_sql.retry(%s, %s, delay => '0')", [job_id, leases[job_id]])
            job = model.jobs[job_id]
            job.running, job.failed, job.run_at = False, True, model.clock


SECONDS = st.integers(0, 12)
CALLS = st.one_of(
    st.builds(Call, st.sampled_from(["ignore", "replace"]), st.none() | SECONDS),
    st.builds(Call, st.just("debounce"), SECONDS, st.none() | SECONDS),
)
STEPS = st.lists(
    CALLS | SECONDS | st.sampled_from(["claim", "ack", "retry", "cancel"]), min_size=2, max_size=25
)


def test_a_course_of_calls(conn: Connection) -> None:
    conn.execute(CLOCK.encode())
    conn.execute("set test.at = '0'")
    conn.execute(
        "select pgq_sql.create_queue('q', max_attempts => 99, visibility_timeout => '1 h')"
    )

    @settings(max_examples=250, deadline=None, suppress_health_check=[HealthCheck.too_slow])
    @given(STEPS)
    def check(steps: list[Step]) -> None:
        model, leases = Model(), dict[int, int]()
        with conn.transaction(force_rollback=True):
            conn.execute("alter sequence pgq_sql.job_id_seq restart")
            for step in steps:
                play(conn, model, step, leases)
                jobs = [
                    (job_id, job.payload, job.running, job.run_at)
                    for job_id, job in sorted(model.jobs.items())
                ]
                assert conn.execute(JOBS).fetchall() == jobs
                held = [(model.holder, model.until)] if model.held else []
                assert conn.execute(KEY).fetchall() == held

    check()
