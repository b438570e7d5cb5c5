"""A model of the life of jobs, and a machine that does random steps to it and to the queue.

Times are in minutes of the test clock, which stands still while a transaction is open. Leases last
a minute and a half and delays half a minute, so that nothing depends on moments.
"""

from __future__ import annotations

import time
from collections import ChainMap, Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

import hypothesis
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    invariant,
    rule,
    run_state_machine_as_test,
)
from psycopg.errors import AdminShutdown

from harness.races.interleaving import say
from support.sql import scalar

if TYPE_CHECKING:
    from harness.races.interleaving import Stage
    from support.servers import Connection

MAX_ATTEMPTS = 2
LEASE, DELAY = 1.5, 0.5
SESSIONS = 3

SETTLE = {"ack": 4, "retry": 4, "release": 2, "dead_letter": 1, "heartbeat": 3}
CONTROL = {"cancel": 1, "suspend": 2, "resume": 2, "promote": 2}
OTHERS = {"enqueue": 6, "claim": 8, "redrive": 3, "begin": 4, "commit": 3, "roll_back": 2}
STEPS = SETTLE | CONTROL | OTHERS | {"kill": 1, "wait": 4}
"""By name, how often each is done."""


@dataclass(frozen=True)
class Job:
    """Where a job is. None in its place: it has ended."""

    due: float
    attempt: int = 0
    token: int = 0
    lease_until: float | None = None
    held: bool = False
    dead: bool = False

    def state(self, now: float) -> str:
        if self.dead:
            return "dead"
        if self.lease_until is not None:
            return "running"
        return "suspended" if self.held else "scheduled" if self.due > now else "ready"

    def claimed(self, now: float) -> Job:
        return replace(
            self, attempt=self.attempt + 1, token=self.token + 1, lease_until=now + LEASE
        )

    def failed(self, due: float) -> Job:
        if self.attempt < MAX_ATTEMPTS:
            return replace(self, lease_until=None, due=due)
        return replace(self, lease_until=None, dead=True)


Jobs = dict[int, Job | None]


@dataclass
class Session:
    """A connection, and what its open transaction has changed: a layer for each savepoint."""

    conn: Connection
    layers: list[Jobs] = field(default_factory=list)
    begun: float = 0


class Steps(RuleBasedStateMachine):
    """Each answer, and what everybody sees after each step, must be as the model says."""

    stage: Stage
    answers: Counter[tuple[str, object]]
    """Which functions answered what, and how often. Both are set in a subclass (play)."""

    def __init__(self) -> None:
        super().__init__()
        settings = "retry_delay => '0', visibility_timeout => '90 s'"
        self.stage.fresh(f"create_queue('q', max_attempts => {MAX_ATTEMPTS}, {settings})")
        self.now = 0.0
        self.jobs: Jobs = {}
        self.sessions = [self._session() for _ in range(SESSIONS)]

    @rule(
        # One rule: hypothesis leaves out some in each run, and a job needs all to get anywhere.
        step=st.sampled_from([name for name, weight in STEPS.items() for _ in range(weight)]),
        number=st.integers(0, SESSIONS - 1),
        pick=st.integers(0, 3),
        twist=st.sampled_from([0, 0, 1, 2]),
    )
    def go(self, step: str, number: int, pick: int, twist: int) -> None:
        session = self.sessions[number]
        if step in SETTLE:
            self.settle(session, step, pick, stale=twist == 1, delayed=twist == 2)
        elif step in CONTROL:
            self.control(session, step, pick)
        elif step == "enqueue":
            self.enqueue(session, delayed=twist == 2)
        elif step == "claim":
            self.claim(session, pick)
        elif step == "redrive":
            self.redrive(session, pick)
        elif step == "kill":
            self.kill(number)
        elif step == "wait":
            self.wait()
        else:
            getattr(self, step)(session)

    # What the model knows

    def seen(self, session: Session) -> Jobs:
        """Jobs as a session sees them, but for those that another one has changed and may undo."""
        others = [layer for s in self.sessions if s is not session for layer in s.layers]
        return {
            job_id: job
            for job_id, job in ChainMap(*reversed(session.layers), self.jobs).items()
            if not any(job_id in layer for layer in others)
        }

    def pick(self, session: Session, pick: int, *states: str) -> tuple[int, Job | None] | None:
        """One of the latest jobs; in one of the states, if there is any."""
        seen = self.seen(session)
        found = [i for i, job in seen.items() if job and job.state(self.now) in states] or [*seen]
        if not found:
            return None
        job_id = sorted(found, reverse=True)[pick % len(found)]
        return job_id, seen[job_id]

    def change(self, session: Session, job_id: int, job: Job | None) -> None:
        (session.layers[-1] if session.layers else self.jobs)[job_id] = job

    def call(self, session: Session, function: str, query: str, *values: object) -> Any:
        answer = scalar(session.conn, f"select {query}", *values)
        self.answers[function, answer if isinstance(answer, str) else bool(answer)] += 1
        return answer

    # Functions

    def enqueue(self, session: Session, *, delayed: bool) -> None:
        query = "job_id from enqueue('q', delay => %s::interval)"
        job_id = self.call(session, "enqueue", query, "30 s" if delayed else None)
        assert all(job_id not in jobs for s in self.sessions for jobs in (self.jobs, *s.layers))
        self.change(session, job_id, Job(self.now + DELAY * delayed))

    def claim(self, session: Session, n: int) -> None:
        ready = {i: j for i, j in self.seen(session).items() if j and j.state(self.now) == "ready"}
        query = "array_agg(array[job_id, token]) from claim('q', 'w', %s)"
        given = self.call(session, "claim", query, n) or []
        assert len(given) == min(n, len(ready)), f"{given} of {ready}"
        for job_id, token in given:
            job = ready.pop(job_id).claimed(self.now)
            assert token == job.token
            self.change(session, job_id, job)

    def settle(self, session: Session, verb: str, pick: int, *, stale: bool, delayed: bool) -> None:
        if (picked := self.pick(session, pick, "running")) is None:
            return
        job_id, job = picked
        delay = "30 s" if delayed and verb in ("retry", "release") else None
        due = self.now + DELAY * (delay is not None)
        query = f"{'outcome from ' * (verb == 'heartbeat')}{verb}(%s, %s"
        query += f", delay => '{delay}')" if delay else ")"
        answer = self.call(session, verb, query, job_id, job.token - stale if job else 1)
        if job is None or job.dead:
            assert answer == "gone"
        elif job.lease_until is None or stale:
            assert answer == "lost"
        else:
            after, expected = {
                "ack": (None, "acked"),
                "retry": (job.failed(due), "dead" if job.attempt == MAX_ATTEMPTS else "retried"),
                "release": (
                    replace(job, lease_until=None, due=due, attempt=job.attempt - 1),
                    "released",
                ),
                "dead_letter": (replace(job, lease_until=None, dead=True), "dead"),
                "heartbeat": (replace(job, lease_until=self.now + LEASE), "extended"),
            }[verb]
            assert answer == expected
            self.change(session, job_id, after)

    def control(self, session: Session, verb: str, pick: int) -> None:
        states = {"resume": "suspended", "promote": "scheduled"}
        if (picked := self.pick(session, pick, states.get(verb, ""))) is None:
            return
        job_id, job = picked
        answer = self.call(session, verb, f"{verb}(%s)", job_id)
        if job is None or job.dead:
            assert answer == "gone"
            return
        state = job.state(self.now)
        if verb == "cancel":
            assert answer == "cancelled"
            self.change(session, job_id, None)
        elif verb == "suspend" and state != "running":
            assert answer == "suspended"
            self.change(session, job_id, replace(job, held=True))
        elif verb == "resume" and state == "suspended":
            assert answer == "resumed"
            self.change(session, job_id, replace(job, held=False))
        elif verb == "promote" and state == "scheduled":
            assert answer == "promoted"
            self.change(session, job_id, replace(job, due=self.now))
        else:
            assert answer == state

    def redrive(self, session: Session, pick: int) -> None:
        picked = self.pick(session, pick, "dead")
        if picked is None or picked[1] is None or not picked[1].dead:
            return
        job_id, job = picked
        query = "outcome from redrive(array[%s::bigint])"
        assert self.call(session, "redrive", query, job_id) == "redriven"
        self.change(session, job_id, Job(self.now, token=job.token if job else 0))

    # Transactions and time

    def begin(self, session: Session) -> None:
        """Or a savepoint, if there is a transaction."""
        depth = len(session.layers)
        session.conn.execute(f"savepoint s{depth}".encode() if depth else b"begin")
        session.begun = session.begun if depth else time.monotonic()
        session.layers.append({})

    def commit(self, session: Session) -> None:
        if not session.layers:
            return
        session.conn.execute("commit")
        for layer in session.layers:
            self.jobs |= layer
        session.layers = []
        if time.monotonic() - session.begun > 1:
            # Claims pass what was enqueued so long ago, and leave it to housekeeping.
            say(self.stage.conn, "sweep()")

    def roll_back(self, session: Session) -> None:
        """To the last savepoint, if there is one."""
        if session.layers:
            session.layers.pop()
            depth = len(session.layers)
            session.conn.execute(f"rollback to s{depth}".encode() if depth else b"rollback")

    def kill(self, number: int) -> None:
        """Between the answer of a function and the commit, if it is in a transaction."""
        conn = self.sessions[number].conn
        say(self.stage.conn, f"pg_terminate_backend({conn.info.backend_pid}, 5000)")
        try:
            conn.execute("commit")
        except AdminShutdown:
            conn.close()
        self.sessions[number] = self._session()

    def wait(self, minutes: float = 1) -> None:
        if any(session.layers for session in self.sessions):
            return
        self.now += minutes
        for conn in (self.stage.conn, *(session.conn for session in self.sessions)):
            self._set_clock(conn)
        say(self.stage.conn, "sweep()")
        for job_id, job in self.jobs.items():
            if job and job.lease_until is not None and job.lease_until < self.now:
                self.jobs[job_id] = job.failed(self.now)

    def _session(self) -> Session:
        conn = self.stage.session()
        # Nothing that the model lets happen has to wait.
        conn.execute("set statement_timeout = '20s'")
        self._set_clock(conn)
        return Session(conn)

    def _set_clock(self, conn: Connection) -> None:
        conn.execute("select set_config('test.ahead', %s, false)", [f"{self.now} min"])

    # What must hold

    @invariant()
    def all_see_the_same(self) -> None:
        query = "select job_id, state, attempt, token from all_jobs order by job_id"
        shown = self.stage.conn.execute(query).fetchall()
        expected = [
            (job_id, job.state(self.now), job.attempt, job.token)
            for job_id, job in sorted(self.jobs.items())
            if job
        ]
        assert shown == expected, f"{shown} instead of {expected}"

    def teardown(self) -> None:
        """No more faults: whatever is not dead comes to its end."""
        for session in self.sessions:
            while session.layers:
                self.roll_back(session)
        say(self.stage.conn, "count(resume(job_id)) from jobs")
        self.wait(10)
        left = [job_id for job_id, job in sorted(self.jobs.items()) if job and not job.dead]
        query = "select job_id from claim('q', 'w', 1000) order by ack(job_id, token), job_id"
        assert self.stage.conn.execute(query).fetchall() == [(job_id,) for job_id in left]
        assert scalar(self.stage.conn, "select count(*) from job") == 0


def play(stage: Stage, seed: int, runs: int) -> Counter[tuple[str, object]]:
    """Play so many runs, which the seed chooses; answers what was answered, and how often."""

    class Staged(Steps):
        pass

    Staged.stage = stage
    Staged.answers = Counter()
    run_state_machine_as_test(
        hypothesis.seed(seed)(Staged),
        settings=hypothesis.settings(
            max_examples=runs,
            stateful_step_count=50,
            deadline=None,
            database=None,
            phases=[hypothesis.Phase.generate],
            suppress_health_check=[
                hypothesis.HealthCheck.too_slow,
                hypothesis.HealthCheck.data_too_large,
                hypothesis.HealthCheck.filter_too_much,
                hypothesis.HealthCheck.large_base_example,
            ],
        ),
    )
    return Staged.answers
