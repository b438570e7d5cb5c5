"""Random calls of the public functions, for compare_results."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from bench.compare_results import Comparison

Row = dict[str, Any]
Choices = dict[str, list[Any]]

ROUND = 120
"""The number of steps after which the queues and the frequencies of the actions change."""
GROUPS = ["a", "a", "b", "c"]
DELAYS = [None, None, "0", "50 ms", "2 s", "1 min"]
QUEUE: Choices = {
    "max_attempts": [1, 2, 3],
    "visibility_timeout": ["2 s", "10 min"],
    "retry_delay": ["0", "5 s"],
    "expires_in": ["1 min", "1 day"],
    "keep_done": ["0", "1 min"],
    "keep_dead": ["1 min", "1 day"],
    "max_running": [2, 10],
    "rate_limit": [3, 20],
}
QUEUE_OPTIONS: Choices = {
    "group_order": ["round_robin"],
    "group_rate_limit": [1, 3],
    "max_crashes": [4],
    "max_run_time": ["1 s", "1 min"],
    "retry_for": ["1 hour"],
}
JOB: Choices = {
    "priority": [1, -1],
    "max_attempts": [1, 2],
    "visibility_timeout": ["1 s"],
    "expires_in": ["1 s", "1 min"],
    "on_dead": ["run", "cancel", "hold"],
}
JOB_OPTIONS: Choices = {
    "external_id": list("uvwxyz"),
    "keep_done": ["0", "1 min", "1 day"],
    "keep_dead": ["1 min", "2 days"],
    "max_run_time": ["1 s"],
    "retry_for": ["1 min", "1 day"],
    "on_failure": [{"queue": "failures"}],
}
DEDUP: list[Row] = [
    {},
    {"dedup_for": "5 s"},
    {"dedup_mode": "replace"},
    {"dedup_mode": "replace"},
    {"dedup_mode": "debounce", "dedup_for": "1 s"},
    {"dedup_mode": "debounce", "dedup_for": "2 s", "dedup_max_wait": "3 s"},
]
ACTIONS = ["ack", "retry", "release", "unclaim", "dead_letter", "crash", "postpone"]


class RandomCalls:
    """Chooses each call from the seed and the earlier results."""

    def __init__(self, target: Comparison, seed: int) -> None:
        self.target, self.call = target, target.call
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.queues: list[str] = []
        self.shares: dict[str, float] = {}
        self.leases = [(1, 1)]

    def run(self, calls: int) -> None:
        """Make at least this number of calls."""
        self.call("create_queue", "failures", expires_in="1 min", keep_dead="1 min")
        frequencies = {self.enqueue: 7, self.claim: 7, self.settle: 6, self.use_lease: 3}
        frequencies |= {self.wait: 4, self.inspect: 5, self.control: 2, self.administer: 2}
        frequencies |= {self.sweep: 1, self.wake_parent: 2, self.overlap: 1, self.explain_all: 1}
        frequencies |= {self.crowd_group: 1}
        while self.target.step < calls:
            self.replace_queues()
            weights = [each * self.pick([0.3, 1, 2]) for each in frequencies.values()]
            end = min(calls, self.target.step + ROUND)
            while self.target.step < end:
                self.random.choices(list(frequencies), weights)[0]()
                self.target.advance(self.pick([0, 0.001, 0.06, 0.15]))

    def chance(self, probability: float) -> bool:
        """Return true with this probability."""
        return self.random.random() < probability

    def uses(self, feature: str) -> bool:
        """Return whether a job uses a feature. Each round omits many, to reach the plain paths."""
        return self.chance(self.shares.setdefault(feature, self.pick([0, 0, 0.15, 0.5])))

    def some(self, choices: Choices, probability: float | None = None) -> Row:
        """Return values for some of the names."""
        return {
            name: self.pick(values)
            for name, values in choices.items()
            if (self.chance(probability) if probability else self.uses(name))
        }

    def queue(self) -> str:
        """Return one of the round's queues, usually the first."""
        return self.queues[self.chance(0.15)]

    def job(self) -> int:
        """Return the id of a live job, or sometimes of one that may have ended."""
        jobs = self.target.jobs()
        return int(self.pick(jobs if jobs and self.chance(0.85) else self.leases[-30:])[0])

    def batch(self, n: int) -> tuple[list[int], list[int]]:
        """Return the ids and tokens of n leases, of which some are stale or repeated."""
        if not any(is_running for _, _, is_running in self.target.jobs()):
            self.enqueue()
            self.claim()
        running = [(job, token) for job, token, is_running in self.target.jobs() if is_running]
        self.random.shuffle(running)
        chosen: list[tuple[int, int]] = []
        while len(chosen) < n:
            is_valid = running and self.chance(0.9)
            chosen.append(running.pop() if is_valid else self.pick(self.leases[-8:] + chosen))
            if not running and self.chance(0.7):
                break
        return [job for job, _ in chosen], [token for _, token in chosen]

    def replace_queues(self) -> None:
        """Begin a round with two new queues. The second can receive the first's dead letters."""
        if self.queues:
            # Side rows are due after up to a day. Some of their jobs still exist by then.
            for hours in self.random.sample([1, 5, 7, 13, 25, 50], 3):
                self.target.advance(hours * 3600)
                self.call("sweep")
        for queue in self.queues:
            self.call("drop_queue", queue, force=True)
        self.queues = [f"q{self.target.step}{letter}" for letter in "ab"]
        self.shares = {"group": self.pick([0, 0.5, 0.9, 1])}
        kinds: list[Row] = [{}, {"dead_group": "block"}, {"dead_letter_queue": self.queues[1]}]
        kind = self.pick(kinds)
        if not self.shares["group"] and self.chance(0.4):
            kind["policy"] = self.pick(["short", "singleton", "stately", "exclusive"])
            self.shares["dedup"] = 0.9
        for queue, own in ((self.queues[1], {}), (self.queues[0], kind)):
            slots = self.pick([1, 1, 2, 3, 2**31 - 1])
            settings: Row = self.some(QUEUE, 0.2) | own
            settings["options"] = self.some(QUEUE_OPTIONS, 0.25)
            if not self.call("create_queue", queue, group_limit=slots, **settings):
                self.call("create_queue", queue)

    def group(self) -> str | None:
        """Return the group key of a new job."""
        return self.pick(GROUPS) if self.uses("group") else None

    def enqueue(self, session: int = 0) -> None:
        """Enqueue a job or a batch."""
        named = self.some(JOB) | {"options": self.some(JOB_OPTIONS)}
        if self.uses("parent"):
            named["parent_id"] = self.job()
        elif self.uses("dependency"):
            named["depends_on"] = [self.job() for _ in range(self.pick([1, 2]))]
        keys = [self.pick("klm") for _ in range(9)] if self.uses("dedup") else None
        named |= self.pick(DEDUP) if keys else {}
        payload = {"text": "x" * self.pick([0, 10, 200])}
        if self.chance(0.7):
            named["delay"] = self.pick(DELAYS) if self.uses("delay") else None
            named |= {"group_key": self.group(), "dedup_key": keys and keys[0]}
            self.call("enqueue", self.queue(), payload, session=session, **named)
        else:
            n, priority = self.pick([2, 4, 9]), named.pop("priority", 0)
            named["options"].pop("external_id", None)
            named["priorities"] = [self.pick([0, priority]) for _ in range(n)]
            named["group_keys"] = [self.group() for _ in range(n)]
            named["dedup_keys"] = keys and keys[:n]
            self.call("enqueue_many", self.queue(), [payload] * n, session=session, **named)

    def remember(self, rows: list[Row]) -> None:
        """Keep the leases of a claim, so that later calls can use them when they are stale."""
        self.leases += [(row["job_id"], row["token"]) for row in rows if row["token"]]

    def claim(self, session: int = 0) -> None:
        """Claim jobs with any of the functions."""
        n, function = self.pick([1, 1, 2, 3, 10]), self.pick(["claim"] * 3 + ["claim_group", ""])
        named = self.some({"visibility_timeout": ["1 s", "2 days"]}, 0.15)
        if function:
            self.remember(self.call(function, self.queue(), "w", n, session=session, **named))
            return
        named |= self.some({"max_bytes": [1, 300], "limits": [[1, 2]]}, 0.4)
        named |= self.some({"by_group": [[True, False]]}, 0.2)
        options: Choices = {"expect_commits": [True], "defer_maintenance": [True]}
        named["options"] = self.some(options | {"idle_capacity": [[1, 0]]}, 0.3)
        named["options"]["next_claim"] = self.chance(0.7)
        queues = self.pick([self.queues, self.queues, ["q*", "failures"]])
        self.remember(self.call("settle_and_claim", queues, "w", n, session=session, **named))

    def settle(self) -> None:
        """End one or more leases."""
        ids, tokens = self.batch(self.pick([1, 2, 5]))
        action = self.pick(["ack", "ack", "retry", "release", "dead_letter", "", ""])
        delays, errors = [self.pick(DELAYS) for _ in ids], [f"error {job % 2}" for job in ids]
        if not action:
            named: Row = {"actions": [self.pick(ACTIONS) for _ in ids], "errors": errors}
            named |= {"delays": delays, "resent": [self.chance(0.2) for _ in ids]}
            n = self.pick([0, 2])
            self.remember(self.call("settle_and_claim", self.queues, "w", n, ids, tokens, **named))
            return
        arrays: Row = {"errors": errors} if action in ("retry", "dead_letter") else {}
        arrays |= {"delays": delays} if action in ("retry", "release") else {}
        if len(ids) > 1:
            self.call(f"{action}_many", ids, tokens, **arrays)
        else:
            self.call(action, *ids, *tokens, **{name[:-1]: x[0] for name, x in arrays.items()})

    def call_any(self, *calls: tuple[Any, ...]) -> None:
        """Make one of these calls, each of which is a name followed by the arguments."""
        self.call(*self.pick(calls))

    def use_lease(self) -> None:
        """Make one of the other calls of a handler or worker."""
        ids, tokens = self.batch(3)
        lease, name = (ids[0], tokens[0]), self.pick("st")
        self.call_any(
            *[("announce_stop", ids, tokens)] * 2, ("report_outage", ids, tokens),
            ("apply_task_options", ids, tokens, {"max_attempts": 3}),
            ("heartbeat", *lease), ("heartbeat_many", ids, tokens), ("restart_attempts", *lease),
            ("save_step", *lease, name, 1), ("fail_step", *lease, f"f{name}", 2, "Error", "text"),
            ("save_retry_state", *lease, 1, {}), ("wait_for", *lease, f"w{name}", "5 s", "go"),
            ("wait_for_children", *lease, f"c{name}"), ("rerun_for_children", *lease),
            ("ack_and_keep", *lease, "1 hour", 1),
        )  # fmt: skip

    def wait(self) -> None:
        """Let time pass."""
        self.target.advance(self.pick([0.3, 0.3, 1.1, 1.1, 1.1, 3, 3, 31, 31, 100, 700, 4000]))

    def sweep(self) -> None:
        """Run maintenance."""
        self.call_any(("sweep",), ("sweep", 2), ("sweep_queue", self.queue()))

    def inspect(self) -> None:
        """Call a function that reports a state."""
        queue, job = self.queue(), self.job()
        self.call_any(
            ("next_run_at", queue), ("claim_delay_ms", queue), ("poll_queues", ["*"]),
            ("poll_queues_expecting_commits", self.queues), ("largest_groups", queue),
            ("largest_groups", queue, 2, 3), ("queue_stats", queue), ("queue_stats", queue, 2),
            ("backlog_limits",),
            ("doctor",), ("queue_metrics",), ("stall_metrics",), ("count_substates", queue),
            ("blocked_groups",), ("crashing_jobs",), ("retry_window", queue), ("get_job", job),
            ("get_started_at", job), ("get_retry_state", job), ("get_job_options", job),
            ("wait_begin", queue), ("wait_end", queue), ("wait_advice",),
        )  # fmt: skip

    def explain_all(self) -> None:
        """Explain the state of all live jobs in one statement, and sometimes of one more job."""
        self.target.run(
            "select jsonb_build_array(j.id, e) from pgq_sql.job j, pgq_sql.explain_job(j.id) e"
            " order by j.id, e.reason"
        )
        if self.chance(0.3):
            self.call("explain_job", self.job())

    def control(self) -> None:
        """Change a job as an operator."""
        job = self.job()
        names = "cancel cancel_tree promote suspend resume resume restore_job dead_letter_job"
        self.call_any(
            *[(name, job) for name in names.split()], ("signal", job, "go"),
            ("reprioritize", job, self.pick([0, 1])), ("redrive", [self.pick(self.leases[-9:])[0]]),
        )  # fmt: skip

    def administer(self) -> None:
        """Change a queue or group as an operator."""
        queue, group, choice = self.queue(), self.pick(GROUPS), self.random.random()
        if choice < 0.15:
            self.call(self.pick(["redrive", "redrive", "discard_dead"]), queue=queue, n=3)
        elif choice < 0.25:
            self.call("alter_queue", queue, group_limit=self.pick([1, 2]), **self.some(QUEUE, 0.1))
        elif choice < 0.35:
            self.call("pause_group", queue, group, duration=self.pick([None, "2 s", "1 min"]))
        elif choice < 0.42:
            self.call("export_jobs", self.queues)
            lines = f"array(select pgq_sql.export_jobs('{{{','.join(self.queues)}}}'))"
            purge = f"pgq_sql.purge_queue('{queue}')" if self.chance(0.8) else "0"
            self.target.run(
                f"with e as materialized (select {lines} as lines, {purge})"
                " select to_jsonb(r) from e, pgq_sql.import_jobs(e.lines) r"
            )
        else:
            self.call_any(
                ("resume_group", queue, group), ("unblock_group", queue, group),
                ("set_group_limits", queue, group, self.pick([1, 2, 4])),
                ("set_group_limits", queue, group, 2, self.pick([1, 2]), "5 s"),
                ("redrive_queue", self.queues[1], 2), ("release_dedup_key", queue, "k"),
                ("pause_queue_until", queue, "2100-01-01"), ("pop", queue),
            )  # fmt: skip

    def crowd_group(self) -> None:
        """Give one group a backlog, and explain its jobs while they are claimed and settled."""
        queue, group = self.queues[0], self.pick(GROUPS)
        if not self.uses("group"):
            return
        for _ in range(self.pick([6, 14])):
            for _ in range(self.pick([0, 1, 2])):
                self.call("enqueue", queue, group_key=group, **self.some(JOB, 0.25))
            self.target.advance(self.pick([0, 0.06, 0.6, 1.1]))
            self.pick([self.claim] * 4 + [self.settle] * 3 + [self.control, self.administer])()
            self.explain_all()

    def wake_parent(self) -> None:
        """Wake a waiting parent before its child ends, and then end the parent's lease."""
        queue = self.queue()

        def start(**named: Any) -> tuple[int, int]:
            if named:
                self.call("enqueue", queue, **named)
            self.remember(self.call("claim", queue, "w"))
            return self.leases[-1]

        parent = start(priority=5, group_key=self.group() if self.chance(0.25) else None)
        child = start(priority=6, parent_id=parent[0])
        self.call("wait_for", *parent, "early", "1 hour")
        self.call("signal", parent[0], "early")
        self.target.advance(0.06)
        job, token = start()
        if self.chance(0.75):
            self.call("ack", *child)
        if self.chance(0.4):
            if self.chance(0.7):
                self.call("announce_stop", [job], [token])
            self.target.advance(31)
            self.call("sweep_queue", queue)
        else:
            action = self.pick([*ACTIONS, "release", "release", "retry"])
            self.call("settle_and_claim", [queue], "w", 0, [job], [token], [action])

    def overlap(self) -> None:
        """Make some calls while a second session has an open transaction."""
        self.target.run("begin", session=1)
        if self.chance(0.6):
            self.enqueue(session=1)
        elif self.chance(0.5):
            self.claim(session=1)
        else:
            self.target.run(f"select 1 from pgq_sql.job where id = {self.job()} for update", 1)
        for _ in range(self.pick([2, 5, 9])):
            self.target.advance(self.pick([0.06, 0.3, 1.1, 3]))
            self.pick([self.claim, self.claim, self.sweep, self.inspect, self.settle])()
        self.target.run("commit" if self.chance(0.85) else "rollback", session=1)
