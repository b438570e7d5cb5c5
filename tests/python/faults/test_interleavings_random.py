"""Six sessions call the API at random, and every job must be accounted for afterwards.

Each payload is a unique number. A call that deletes a job counts it, and so does the cancellation
of a predecessor. Every other number must appear exactly once: in a live, dead or done job, or in a
dead-letter queue.
"""

from collections import Counter
from contextlib import closing
from dataclasses import dataclass, field

import pytest

from harness.load.random_calls import RandomCaller, run_callers
from harness.races.interleaving import Stage, install_clock
from support.postgres.servers import wait_until
from support.schema.injection import inject, wrap

pytestmark = pytest.mark.lab

QUEUES = {
    # Jobs fail and expire quickly, so that sweeps have work.
    "plain": "visibility_timeout => '250 ms', retry_delay => '0', max_attempts => 3",
    "kept": "retry_delay => '20 ms', keep_done => '1 day'",
    "dlq": "visibility_timeout => '250 ms'",
    "forwarding": "retry_delay => '0', max_attempts => 2, dead_letter_queue => 'dlq'",
    "transient": "expires_in => '300 ms'",
}
QUEUES |= {name: f"{QUEUES[name]}, keep_done => '0'" for name in QUEUES if name != "kept"}

EXPECTED_ERRORS = {
    "JQ001",  # the queue "transient" was dropped
    "JQ003",  # another session redrove the dead job
    "JQ004",  # the queue to drop is not empty
}


WEIGHTS = {
    "enqueue": 12,
    "enqueue_many": 3,
    "claim": 12,
    "settle": 18,
    "heartbeat": 3,
    "cancel": 1,
    "pop": 1,
    "control": 8,
    "redrive": 2,
    "discard": 1,
    "redrive_queue": 1,
    "purge": 0.3,
    "sweep": 1,
    "alter_queue": 1,
    "drop": 0.3,
}


@pytest.fixture
def stage(database):
    install_clock(database)
    with closing(Stage(database)) as stage:
        stage.fresh(*(f"create_queue('{name}', {options})" for name, options in QUEUES.items()))
        stage.conn.execute("create table public.superseded (job_id bigint)")
        record = "insert into public.superseded select unnest(result);"
        inject(stage.conn, wrap("_cancel_superseded", after=record))
        yield stage


@dataclass
class Counts:
    """The jobs accepted, deleted and leased by one or more transactions."""

    accepted: set[object] = field(default_factory=set)
    acked: set[object] = field(default_factory=set)
    ended: Counter[str] = field(default_factory=Counter)
    leases: list[tuple[object, ...]] = field(default_factory=list)

    def add(self, other):
        self.accepted |= other.accepted
        self.acked |= other.acked
        self.ended += other.ended
        self.leases += other.leases


class Actor(RandomCaller):
    def __init__(self, number):
        super().__init__(WEIGHTS, EXPECTED_ERRORS)
        self.numbers = iter(range(number * 10**6, (number + 1) * 10**6))
        self.committed = Counts()

    def __call__(self, conn, rng):
        self.pending = Counts()
        if super().__call__(conn, rng):
            self.committed.add(self.pending)

    def queue(self):
        return self.random.choice(list(QUEUES))

    def options(self):
        """Returns random enqueue options. Half of them have one of five dedup keys."""
        chosen = [
            option
            for option in (
                "delay => '50 ms'",
                "delay => '1 hour'",
                "expires_in => '200 ms'",
                f"priority => {self.random.randint(-2, 2)}",
            )
            if self.random.random() < 0.15
        ]
        chosen = [o for i, o in enumerate(chosen) if "delay" not in o or i == 0]
        if self.random.random() < 0.5:
            chosen.append(f"dedup_key => 'k{self.random.randint(1, 5)}'")
            chosen.append(f"dedup_mode => '{self.random.choice(['ignore', 'replace'])}'")
        return "".join(f", {option}" for option in chosen)

    def record_enqueue(self, number, outcome):
        if outcome != "existing":
            self.pending.accepted.add(number)
        self.pending.ended["replaced"] += outcome == "replaced"

    def enqueue(self):
        number = next(self.numbers)
        query = f"outcome from enqueue(%s, %s::text::jsonb{self.options()})"
        self.record_enqueue(number, self.select(query, self.queue(), number)[0][0])

    def enqueue_many(self):
        numbers = [next(self.numbers) for _ in range(4)]
        keys = [self.random.choice([None, "k1", "k2", "k3", "k4", "k5"]) for _ in numbers]
        mode = self.random.choice(["ignore", "replace"])
        rows = self.select(
            "outcome from enqueue_many(%s, %s::jsonb[], dedup_keys => %s::text[], dedup_mode => %s)"
            " order by ordinal",
            self.queue(),
            [str(number) for number in numbers],
            keys,
            mode,
        )
        for number, (outcome,) in zip(numbers, rows, strict=True):
            self.record_enqueue(number, outcome)

    def claim(self):
        query = (
            "job_id, token, queue, coalesce(payload -> 'payload', payload) from claim(%s, 'w', %s)"
        )
        self.pending.leases += self.select(query, self.queue(), self.random.randint(1, 5))

    def pick_leases(self):
        """Returns random leases. Some stay in the list, so that they are settled twice."""
        chosen = self.random.sample(self.committed.leases, min(len(self.committed.leases), 3))
        for lease in chosen:
            if self.random.random() < 0.8:
                self.committed.leases.remove(lease)
        return chosen

    def settle(self):
        leases = self.pick_leases()
        function = self.random.choice(["ack", "ack", "retry", "release", "dead_letter"])
        rows = self.select(
            f"outcome from {function}_many(%s::bigint[], %s::bigint[]) order by ordinal",
            [lease[0] for lease in leases],
            [lease[1] for lease in leases],
        )
        for (_, _, queue, number), (outcome,) in zip(leases, rows, strict=True):
            if outcome == "acked" and queue != "kept":
                self.pending.ended["acked"] += 1
                self.pending.acked.add(number)

    def heartbeat(self):
        # Separate calls in one transaction would lock jobs out of id order and could deadlock.
        leases = self.pick_leases()
        self.select(
            "outcome from heartbeat_many(%s::bigint[], %s::bigint[])",
            [lease[0] for lease in leases],
            [lease[1] for lease in leases],
        )

    def cancel(self):
        job_id = self.recent_job()
        # An id never changes its queue.
        queue = self.select("queue from all_jobs where job_id = %s", job_id)
        if queue and self.select("cancel(%s)", job_id) == [("cancelled",)]:
            self.pending.ended["cancelled"] += queue != [("kept",)]

    def pop(self):
        queue = self.queue()
        count = len(self.select("job_id from pop(%s, 2)", queue))
        self.pending.ended["popped"] += count if queue != "kept" else 0

    def control(self):
        function = self.random.choice(["suspend", "resume", "promote", "reprioritize"])
        more = f", {self.random.randint(-2, 2)}" if function == "reprioritize" else ""
        self.select(f"{function}(%s{more})", self.recent_job())

    def dead(self):
        if self.random.random() < 0.3:
            return "queue => %s, n => 5", self.queue()
        ids = self.select("job_id from dead_jobs order by random() limit 3")
        return "%s::bigint[]", [job_id for (job_id,) in ids]

    def redrive(self):
        selector, value = self.dead()
        self.select(f"redrive({selector})", value)

    def discard(self):
        selector, value = self.dead()
        ((count,),) = self.select(f"discard_dead({selector})", value)
        self.pending.ended["discarded"] += count

    def redrive_queue(self):
        self.select("redrive_queue('dlq', 5)")

    def purge(self):
        ((count,),) = self.select("purge_queue(%s)", self.queue())
        self.pending.ended["purged"] += count

    def sweep(self):
        self.select("sweep()")

    def alter_queue(self):
        queue = self.queue()
        change = self.random.choice(
            [
                "pause_queue(%s)",
                "resume_queue(%s)",
                "resume_queue(%s)",
                f"alter_queue(%s, max_attempts => {self.random.randint(1, 5)})",
            ]
        )
        self.select(change, queue)
        if queue == "forwarding":
            setting = self.random.choice(
                ["dead_letter_queue => 'dlq'", "reset => '{dead_letter_queue}'"]
            )
            self.select(f"alter_queue('forwarding', {setting})")

    def drop(self):
        force = self.random.random() < 0.5
        ((count,),) = self.select("drop_queue('transient', %s)", force)
        self.pending.ended["dropped"] += count
        self.select(f"create_queue('transient', {QUEUES['transient']})")


def test_every_job_is_accounted_for(stage, pool):
    actors = [Actor(number) for number in range(6)]

    run_callers(pool, actors, seconds=5)

    stage.select(*(f"resume_queue('{name}')" for name in QUEUES), "sweep()")
    numbers = [
        number
        for (number,) in stage.conn.execute(
            "select case when payload ? 'schema' then payload -> 'payload' else payload end"
            " from all_jobs"
        )
    ]
    committed = Counts()
    for actor in actors:
        committed.add(actor.committed)
    committed.ended["superseded"] = stage.select(
        "count(*) from public.superseded where job_id not in (select job_id from all_jobs)"
    )
    assert [number for number, count in Counter(numbers).items() if count > 1] == []
    assert set(numbers) <= committed.accepted - committed.acked
    assert len(committed.accepted) - len(numbers) == committed.ended.total(), committed.ended

    assert_ready_jobs_are_claimable(stage)


def assert_ready_jobs_are_claimable(stage):
    stage.select("set_config('test.ahead', '1 hour', false)")
    ready = "count(*) from jobs where state = 'ready'"

    def drained():
        for name in QUEUES:
            stage.select(f"count(*) from pop('{name}', 10000)")
        return stage.select(ready) == 0

    wait_until(drained, message="every ready job claimed")
