"""A Hypothesis state machine that compares the queue with a model of the job life cycle.

Times are minutes on the test clock, which is advanced only while no transaction is open. Leases
last 1.5 minutes and delays 0.5 minutes, so no comparison falls on a whole-minute boundary. Windows
and pauses of named limits also end near a half minute.

If the jobs of a kind of queue interact, the model cannot tell which rows a call locks. Such a run
has one open transaction at a time, and omits the steps of INDEPENDENT_STEPS.
"""

from __future__ import annotations

import json
import math
import time
from collections import ChainMap, Counter
from dataclasses import dataclass, field, replace
from itertools import count, cycle
from typing import TYPE_CHECKING, Any

import hypothesis
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    rule,
    run_state_machine_as_test,
)
from psycopg.errors import AdminShutdown

from harness.oracles.job_model import Job, Jobs, check_claim, live, microseconds
from harness.oracles.limit_model import Limit, Limits, charged
from harness.oracles.queue_kinds import CLAIMS, KINDS, TOKENS, Kind
from harness.races.interleaving import run_step
from support.postgres.sql import scalar

if TYPE_CHECKING:
    from harness.races.interleaving import Stage
    from support.postgres.servers import Connection

LEASE, DELAY = 1.5, 0.5
SESSIONS = 3

SETTLE = {"ack": 4, "retry": 4, "release": 2, "dead_letter": 1, "heartbeat": 3}
CONTROL = {"cancel": 1, "suspend": 2, "resume": 2, "promote": 2}
OTHERS = {"enqueue": 6, "claim": 8, "redrive": 3, "restore": 2}
STEPS = SETTLE | CONTROL | OTHERS | {"begin": 4, "commit": 3, "roll_back": 2, "kill": 1, "wait": 4}
"""The relative frequency of each step."""
INDEPENDENT_STEPS = ("suspend", "resume", "promote", "redrive", "restore")
"""The steps whose effect on groups, dependencies and suspects is not modelled."""
LIMIT_STEPS = {"suspend": "pause_limit", "promote": "set_limit", "resume": "resume_limits"}
"""The steps that replace some of those under named limits."""


@dataclass
class Session:
    """A connection and its uncommitted changes, with one layer per savepoint."""

    conn: Connection
    layers: list[Jobs] = field(default_factory=list)
    saved_limits: list[Limits] = field(default_factory=list)
    """The named limits at the start of each layer."""
    begun: float = 0


class QueueMachine(RuleBasedStateMachine):
    """Checks each call's result, and the committed state after each step, against the model."""

    stage: Stage
    kind: Kind
    results: Counter[tuple[str, object]]
    """Counts of (function, result). `play` sets these three on a subclass."""

    def __init__(self) -> None:
        super().__init__()
        kind = self.kind
        options: dict[str, object] = {"group_order": kind.group_order}
        if kind.named_limits:
            options["limits"] = [*kind.named_limits]
        if kind.max_run_time:
            options["max_run_time"] = f"{kind.max_run_time} min"
        self.stage.fresh(
            *(f"create_limit('{name}', {n}, '1.5 min')" for name, n in kind.named_limits.items()),
            f"""create_queue('q', max_attempts => {kind.max_attempts}, keep_done => '1 day',
              retry_delay => '0', visibility_timeout => '{LEASE} min',
              max_running => {kind.max_running or "null"}, group_limit => {kind.group_limit},
              options => '{json.dumps(options)}')""",
            "create_queue('letters'), create_queue('empty')",
            *(f"set_group_limits('q', '{key}', {n})" for key, n in kind.own_limits.items()),
        )
        self.lease = kind.max_run_time or LEASE
        self.now = 0.0
        self.jobs: Jobs = {}
        self.limits: Limits = {
            name: Limit(amount, microseconds(1.5)) for name, amount in kind.named_limits.items()
        }
        """Includes the changes of the one open transaction."""
        self.tokens = cycle(TOKENS if kind.named_limits else [None])
        self.joins = count()
        self.sessions = [self._session() for _ in range(SESSIONS)]

    @initialize(letters=st.booleans())
    def open_run(self, letters: bool) -> None:
        if letters:
            run_step(self.stage.conn, "alter_queue('q', dead_letter_queue => 'letters')")
        session = self.sessions[0]
        for step in self.kind.opening.split(", "):
            verb, _, argument = step.partition(" ")
            if verb in CLAIMS:
                self.claim(session, verb, int(argument))
            elif verb in SETTLE:
                self.settle(session, verb, 0, stale=False, delayed=True)
            elif verb == "wait":
                self.wait(int(argument))
            else:
                self.enqueue(session, argument or None, dependent=verb == "depend")

    @rule(
        # Hypothesis disables some rules in each run. A job needs all steps, so they share one rule.
        step=st.sampled_from([name for name, weight in STEPS.items() for _ in range(weight)]),
        number=st.integers(0, SESSIONS - 1),
        pick=st.integers(0, 3),
        variant=st.sampled_from([0, 0, 1, 2]),
    )
    def take_step(self, step: str, number: int, pick: int, variant: int) -> None:
        kind = self.kind
        if kind.named_limits:
            step = LIMIT_STEPS.get(step, step)
        if kind.jobs_interact:
            number = next((i for i, s in enumerate(self.sessions) if s.layers), number)
            step = "claim" if step in INDEPENDENT_STEPS else step
        session = self.sessions[number]
        if step in SETTLE:
            self.settle(session, step, pick, stale=variant == 1, delayed=variant == 2)
        elif step in CONTROL:
            self.control(session, step, pick)
        elif step == "enqueue":
            group = kind.groups[pick % len(kind.groups)]
            dependent = kind.dependencies and variant == 1
            self.enqueue(session, group, delayed=variant == 2, dependent=dependent)
        elif step == "claim":
            self.claim(session, kind.claims[variant % len(kind.claims)], pick)
        elif step == "redrive":
            if variant == 0:  # Otherwise, few runs would have a job that can return.
                self.control(session, "dead_letter_job", pick)
            self.redrive(session, pick)
        elif step == "restore":
            if variant == 0:
                self.control(session, "cancel", pick)
            self.restore(session, pick)
        elif step in ("set_limit", "pause_limit"):
            getattr(self, step)(session, [*self.limits][variant % 2], pick)
        elif step == "kill":
            self.kill(number)
        elif step == "wait":
            self.wait()
        else:
            getattr(self, step)(session)

    # Model state

    def visible(self, session: Session) -> Jobs:
        """Returns the jobs visible to a session, except those that another session has locked."""
        others = [layer for s in self.sessions if s is not session for layer in s.layers]
        return {
            job_id: job
            for job_id, job in ChainMap(*reversed(session.layers), self.jobs).items()
            if not any(job_id in layer for layer in others)
        }

    def pick(self, session: Session, pick: int, *states: str) -> tuple[int, Job | None] | None:
        """Returns one of the newest jobs, preferring those in the given states."""
        visible = self.visible(session)
        found = [i for i, job in visible.items() if job and job.state(self.now) in states] or [
            *visible
        ]
        if not found:
            return None
        job_id = sorted(found, reverse=True)[pick % len(found)]
        return job_id, visible[job_id]

    def change(self, session: Session, job_id: int, job: Job | None) -> None:
        (session.layers[-1] if session.layers else self.jobs)[job_id] = job
        if job is None or job.ended:
            self.requeue_dependents(session, job_id)

    def requeue_dependents(self, session: Session, ended_id: int) -> None:
        """A job whose dependency has ended joins the end of its group."""
        for job_id, job in sorted(live(self.visible(session)).items()):
            if job.depends_on == ended_id:
                moved = replace(job, first_due=self.now, joined=next(self.joins))
                self.change(session, job_id, moved)

    def call(self, session: Session, function: str, query: str, *values: object) -> Any:
        result = scalar(session.conn, f"select {query}", *values)
        self.results[function, result if isinstance(result, str) else bool(result)] += 1
        return result

    # Functions

    def enqueue(
        self, session: Session, group: str | None, *, delayed: bool = False, dependent: bool = False
    ) -> None:
        other = max(live(self.visible(session)), default=None) if dependent else None
        query = "job_id from enqueue('q', delay => %s::interval, group_key => %s, headers => %s"
        query += f", depends_on => '{{{other}}}', on_dead => 'run')" if other else ")"
        costs = {} if (tokens := next(self.tokens)) is None else {"tokens": tokens}
        headers = json.dumps({"cost": costs}) if costs else None
        job_id = self.call(session, "enqueue", query, "30 s" if delayed else None, group, headers)
        assert all(job_id not in jobs for s in self.sessions for jobs in (self.jobs, *s.layers))
        due = self.now + DELAY * delayed
        job = Job(due, group=group, first_due=due, joined=next(self.joins), depends_on=other)
        self.change(session, job_id, replace(job, costs=costs))

    def claim(self, session: Session, function: str, n: int) -> list[list[int]]:
        """Returns the id and token of each claimed job."""
        jobs = self.visible(session)
        query = f"array_agg(array[job_id, token]) from {CLAIMS[function]}"
        claimed: list[list[int]] = self.call(session, function, query, n) or []
        ids = [job_id for job_id, _ in claimed]
        check_claim(self.kind, jobs, self.limits, self.now, function, n, ids)
        costs = [live(jobs)[job_id].costs for job_id in ids]
        self.limits = charged(self.limits, microseconds(self.now), costs)
        for job_id, token in claimed:
            job = live(jobs)[job_id]
            assert token > job.token if job.suspect else token == job.token + 1
            until = self.now + self.lease
            job = replace(job, attempt=job.attempt + 1, token=token, lease_until=until)
            self.change(session, job_id, None if function == "pop" else job)
        return claimed

    def settle(self, session: Session, verb: str, pick: int, *, stale: bool, delayed: bool) -> None:
        if (picked := self.pick(session, pick, "running")) is None:
            return
        job_id, job = picked
        delay = "30 s" if delayed and verb in ("retry", "release") else None
        due = self.now + DELAY * (delay is not None)
        query = f"{'outcome from ' * (verb == 'heartbeat')}{verb}(%s, %s"
        query += f", delay => '{delay}')" if delay else ")"
        result = self.call(session, verb, query, job_id, job.token - stale if job else 1)
        if job is None or job.ended:
            assert result == "gone"
        elif job.lease_until is None or stale:
            assert result == "lost"
        else:
            failed = job.failed(due, self.kind.max_attempts)
            after, expected = {
                "ack": (None, "acked"),
                "retry": (failed, failed.ended or "retried"),
                "release": (
                    replace(job, lease_until=None, due=due, attempt=job.attempt - 1),
                    "released",
                ),
                "dead_letter": (replace(job, lease_until=None, ended="dead"), "dead"),
                "heartbeat": (replace(job, lease_until=self.now + self.lease), "extended"),
            }[verb]
            assert result == expected
            if after and delay and self.kind.is_tenant(job.group):
                after = replace(after, first_due=due, joined=next(self.joins))
            self.change(session, job_id, after)

    def control(self, session: Session, verb: str, pick: int) -> None:
        states = {"resume": "suspended", "promote": "scheduled"}
        if (picked := self.pick(session, pick, states.get(verb, ""))) is None:
            return
        job_id, job = picked
        result = self.call(session, verb, f"{verb}(%s)", job_id)
        if job is None or job.ended:
            assert result == "gone"
            return
        state = job.state(self.now)
        if verb == "cancel":
            assert result == "cancelled"
            self.change(session, job_id, replace(job, lease_until=None, ended="cancelled"))
        elif verb == "dead_letter_job" and state != "running":
            assert result == "dead"
            self.change(session, job_id, replace(job, ended="dead"))
        elif verb == "suspend" and state != "running":
            assert result == "suspended"
            self.change(session, job_id, replace(job, suspended=True))
        elif verb == "resume" and state == "suspended":
            assert result == "resumed"
            self.change(session, job_id, replace(job, suspended=False))
        elif verb == "promote" and state == "scheduled":
            assert result == "promoted"
            self.change(session, job_id, replace(job, due=self.now))
        else:
            assert result == state

    def redrive(self, session: Session, pick: int) -> None:
        """Redrives a dead job or replays its dead letter. The job keeps its id."""
        job_id, job = self.pick(session, pick, "dead") or (0, None)
        if job is None or job.ended != "dead":
            return
        if letter_id := scalar(session.conn, "select letter_id from get_result(%s)", job_id):
            query = "outcome from change_jobs('replay', %s)"
            selection = json.dumps({"ids": [letter_id]})
            assert self.call(session, "replay", query, selection) == "replayed"
        else:
            query = "outcome from redrive(array[%s::bigint])"
            assert self.call(session, "redrive", query, job_id) == "redriven"
        self.reenter(session, job_id, self.now, job.token)

    def restore(self, session: Session, pick: int) -> None:
        job_id, job = self.pick(session, pick, "cancelled") or (0, None)
        if job is None or job.ended == "dead":
            return
        result = self.call(session, "restore", "restore_job(%s)", job_id)
        assert result == ("restored" if job.ended else "live")
        if job.ended:
            self.reenter(session, job_id, job.due, job.token)

    def reenter(self, session: Session, job_id: int, due: float, old_token: int) -> None:
        token = scalar(session.conn, "select token from jobs where job_id = %s", job_id)
        assert token is not None, f"job {job_id} has not returned with its id"
        assert token >= old_token
        self.change(session, job_id, Job(due, token=token))

    def set_limit(self, session: Session, name: str, pick: int) -> None:
        amount, per = [(5, 2.5), (2, 1.5), (9, 1.5), (4, 0.5)][pick]
        old = self.limits[name]
        new = old.changed(microseconds(self.now), amount, microseconds(per))
        query = f"set_limit(%s, %s, '{per} min')"
        assert self.call(session, "set_limit", query, name, amount) == (new != old)
        self.limits = {**self.limits, name: new}

    def pause_limit(self, session: Session, name: str, pick: int) -> None:
        minutes = [0.5, 1.5, None, 0][pick]
        self.call(
            session, "pause_limit", "pause_limit(%s, %s::float * interval '1 min')", name, minutes
        )
        duration = math.inf if minutes is None else microseconds(minutes)
        paused = self.limits[name].paused(microseconds(self.now), duration)
        self.limits = {**self.limits, name: paused}

    def resume_limits(self, session: Session) -> None:
        for name in self.limits:
            self.pause_limit(session, name, -1)

    # Transactions and time

    def begin(self, session: Session) -> None:
        """Begins a transaction, or sets a savepoint if one is open."""
        depth = len(session.layers)
        session.conn.execute(f"savepoint s{depth}".encode() if depth else b"begin")
        session.begun = session.begun if depth else time.monotonic()
        session.layers.append({})
        session.saved_limits.append(self.limits)

    def commit(self, session: Session) -> None:
        if not session.layers:
            return
        session.conn.execute("commit")
        for layer in session.layers:
            self.jobs |= layer
        session.layers, session.saved_limits = [], []
        if time.monotonic() - session.begun > 1:
            # The watermark may have passed the jobs of a long transaction. A sweep requeues them.
            run_step(self.stage.conn, "sweep()")

    def roll_back(self, session: Session) -> None:
        """Rolls back to the last savepoint, or the whole transaction if there is none."""
        if session.layers:
            session.layers.pop()
            self.limits = session.saved_limits.pop()
            depth = len(session.layers)
            session.conn.execute(f"rollback to s{depth}".encode() if depth else b"rollback")

    def kill(self, number: int) -> None:
        """Terminates a session's backend, which aborts its open transaction."""
        conn = self.sessions[number].conn
        self.limits = next(iter(self.sessions[number].saved_limits), self.limits)
        run_step(self.stage.conn, f"pg_terminate_backend({conn.info.backend_pid}, 5000)")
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
        run_step(self.stage.conn, "sweep()")
        for job_id, job in live(self.jobs).items():
            if job.lease_until is not None and job.lease_until < self.now:
                self.change(self.sessions[0], job_id, job.expired(self.now, self.kind.max_attempts))

    def _session(self) -> Session:
        conn = self.stage.session()
        # The model chooses no step that waits for a lock, so a timeout is a failure.
        conn.execute("set statement_timeout = '20s'")
        self._set_clock(conn)
        return Session(conn)

    def _set_clock(self, conn: Connection) -> None:
        conn.execute("select set_config('test.ahead', %s, false)", [f"{self.now} min"])

    # Invariants

    @invariant()
    def committed_jobs_match_the_model(self) -> None:
        query = """
            select job_id, state, attempt, token from all_jobs where queue = 'q' and state <> 'done'
            union all
            select (payload -> 'job_id')::bigint, 'dead', (payload -> 'attempt')::integer,
              (payload #> '{restore_data,token}')::bigint
            from jobs where queue = 'letters'
            order by 1"""
        shown = self.stage.conn.execute(query).fetchall()
        expected = [
            (job_id, job.state(self.now), job.attempt, job.token)
            for job_id, job in sorted(self.jobs.items())
            if job
        ]
        assert len(shown) == len(expected), f"{shown} instead of {expected}"
        for row, modelled in zip(shown, expected, strict=True):
            assert self._agree(row, modelled), f"{shown} instead of {expected}"

    def _agree(self, shown: tuple[Any, ...], modelled: tuple[int, str, int, int]) -> bool:
        job_id, state, attempt, token = modelled
        job = self.jobs[job_id]
        assert job
        states = {state}
        if state in ("ready", "scheduled"):
            # Claims and maintenance park a blocked job at no fixed time.
            if job.group or job.depends_on:
                states.add("waiting")
            if job.suspect:
                states.add("scheduled")
        if job.suspect and state != "running":
            token = max(token, shown[3])
        return any(shown == (job_id, allowed, attempt, token) for allowed in states)

    def teardown(self) -> None:
        """Checks that every job that has not ended can still be claimed and acked."""
        for session in self.sessions:
            while session.layers:
                self.roll_back(session)
        run_step(self.stage.conn, "count(resume(job_id)) from jobs")
        self.wait(10)
        self.jobs |= {
            job_id: replace(job, suspended=False) for job_id, job in live(self.jobs).items()
        }
        session, function = self.sessions[0], self.kind.claims[0]
        self.resume_limits(session)
        while left := live(self.jobs):
            if self.limits or any(job.suspect for job in left.values()):
                self.wait(10)  # The previous claim may have used a limit, or postponed suspects.
            claimed = self.claim(session, function, 1000)
            assert claimed, f"no claim returns {left}"
            for job_id, token in claimed:
                assert self.call(session, "ack", "ack(%s, %s)", job_id, token) == "acked"
                self.change(session, job_id, None)
        assert scalar(self.stage.conn, "select count(*) from jobs where queue = 'q'") == 0


def runs_by_kind(runs: int) -> dict[str, int]:
    """Only a plain queue has every step and concurrent transactions, so the others run less."""
    return {name: runs if name == "plain" else math.ceil(runs / 5) for name in KINDS}


def play(stage: Stage, seed: int, runs: int) -> Counter[tuple[str, object]]:
    """Executes seeded runs on each kind of queue, and returns the counts of (function, result)."""
    results: Counter[tuple[str, object]] = Counter()
    for name, runs_of_kind in runs_by_kind(runs).items():
        results += play_kind(stage, name, seed, runs_of_kind)
    return results


def play_kind(stage: Stage, name: str, seed: int, runs: int) -> Counter[tuple[str, object]]:
    class BoundMachine(QueueMachine):
        pass

    BoundMachine.__name__ = f"QueueMachine[{name}]"  # Hypothesis prints it with a failed run.
    BoundMachine.stage = stage
    BoundMachine.kind = KINDS[name]
    BoundMachine.results = Counter()
    run_state_machine_as_test(
        hypothesis.seed(seed)(BoundMachine),
        settings=hypothesis.settings(
            max_examples=runs,
            stateful_step_count=50,
            deadline=None,
            database=None,
            report_multiple_bugs=False,  # Callers expect an AssertionError, not a group of them.
            phases=[hypothesis.Phase.generate],
            suppress_health_check=[
                hypothesis.HealthCheck.too_slow,
                hypothesis.HealthCheck.data_too_large,
                hypothesis.HealthCheck.filter_too_much,
                hypothesis.HealthCheck.large_base_example,
            ],
        ),
    )
    return BoundMachine.results
