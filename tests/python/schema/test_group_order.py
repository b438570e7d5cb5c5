"""The jobs of a group start in order, also within one claim and when claims reach their limits.

A sequence starts them by position. A tenant starts them by priority, and then by position.
"""

import random
from collections import defaultdict

import pytest

from pgq_sql import UNLIMITED
from support.postgres.sql import scalar
from support.schema.backlog_states import clock, each_group, in_groups
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, redefine

GROUPS = 6
ONE_PRIORITY, MIXED_PRIORITIES = (0,), (0, 0, 0, 1, 2)
SMALL_WRITE_LIMITS = (
    redefine("_new_write_limit", "return _job_writes() + 3;"),
    redefine("_write_limit_for", "return greatest($2, _job_writes() + 2);"),
)


@pytest.fixture
def db(conn):
    inject(conn, STOPPED_CLOCK)
    conn.execute(f"{clock(0)}; set search_path = pgq_sql")
    return conn


def by_group(rows):
    ids = defaultdict(list)
    for key, job_id, *_ in rows:
        ids[key].append(job_id)
    return ids


def test_after_a_pause_of_many_groups(db):
    db.execute("select create_queue('q', group_limit => 3)")
    db.execute(f"{in_groups(groups=120, n=6000)}; {clock(1)}")
    db.execute(each_group("pause_group('q', key)", groups=120))
    db.execute(f"select claim('q', 'w', 10); {clock(2)}")
    db.execute(f"{each_group('''resume_group('q', key)''', groups=120)}; {clock(3)}")
    claimed = by_group(db.execute("select group_key, job_id from claim('q', 'w', 400)"))
    assert len(claimed) == 120
    assert all(ids == sorted(ids) for ids in claimed.values())


@pytest.mark.parametrize(("slots", "expected"), [(1, [5, 3, 1, 4]), (2, [2, 5, 3, 1, 4])])
def test_priority_orders_the_jobs_of_a_tenant_but_not_of_a_sequence(db, slots, expected):
    db.execute("select create_queue('q', group_limit => %s)", [slots])
    for key, priority in ("a", 0), ("a", 9), ("b", 5), (None, 0), (None, 7):
        db.execute("select enqueue('q', group_key => %s, priority => %s)", [key, priority])
    assert scalar(db, "select array(select job_id from claim('q', 'w', 5))") == expected


@pytest.mark.parametrize("call", ["release({}, 1)", "retry({}, 1, 'down', '0 s')"])
def test_a_job_keeps_its_position_if_a_claim_has_too_many_candidates(db, call):
    """The claim widens its scan to pass the full tenant "f"."""
    db.execute("select create_queue('q', group_limit => 2)")
    db.execute("select enqueue('q', group_key => k) from unnest('{a,a,f,f,f,f}'::text[]) k")
    db.execute(f"select claim('q', 'w', 4); {clock(0.01)}")
    db.execute(f"select {call.format(2)}, enqueue('q'); {clock(0.02)}; select {call.format(1)}")
    assert scalar(db, "select array(select job_id from claim('q', 'w', 2) order by 1)") == [1, 2]


class Run:
    """Changes a queue at random, and checks each claim. Times are in hundredths of a second."""

    def __init__(self, db, seed, slots, priorities):
        self.db, self.random = db, random.Random(seed)
        self.slots, self.own_slots = slots, {}
        self.priorities, self.now = priorities, 0
        self.unstarted, self.running, self.paused = defaultdict(list), {}, set()
        self.waiting, self.priority, self.position = defaultdict(set), {}, {}
        self.acked, self.returned_at_once = [], set()
        order = "round_robin" if seed % 3 == 0 else "fifo"
        db.execute(
            """select create_queue('q', group_limit => %s, max_attempts => 1000,
                visibility_timeout => '1 day',
                options => jsonb_build_object('group_order', %s::text))""",
            [self.slots, order],
        )

    def play(self, weights, steps):
        for step in self.random.choices(list(weights), list(weights.values()), k=steps):
            step()
            self.pass_time()

    def pass_time(self):
        self.now += self.random.choice([1, 10, 100])
        self.db.execute(clock(self.now / 100))

    def enqueue(self):
        for _ in range(self.random.randint(1, 25)):
            key = f"g{self.random.randrange(GROUPS)}"
            priority = self.random.choice(self.priorities)
            query = "select job_id from enqueue('q', group_key => %s, priority => %s)"
            job_id = scalar(self.db, query, key, priority)
            self.unstarted[key].append(job_id)
            self.waiting[key].add(job_id)
            self.priority[job_id], self.position[job_id] = priority, self.now

    def pause_or_resume(self):
        for number in self.random.sample(range(GROUPS), self.random.randint(1, GROUPS)):
            key = f"g{number}"
            function = "resume_group" if key in self.paused else "pause_group"
            self.db.execute(f"select {function}('q', %s)", [key])
            self.paused ^= {key}

    def claim(self):
        query = "select group_key, job_id, token from claim('q', 'w', %s)"
        rows = self.db.execute(query, [self.random.choice([1, 4, 30])]).fetchall()
        self.running |= {job_id: (key, token) for key, job_id, token in rows}
        for key, ids in by_group(rows).items():
            assert key not in self.paused
            running = sum(other == key for other, _ in self.running.values())
            assert running <= (self.own_slots.get(key) or self.slots)
            assert self.waiting[key] >= set(ids)
            self.check_order(key, ids)
            self.waiting[key] -= set(ids)
            self.unstarted[key] = [job_id for job_id in self.unstarted[key] if job_id not in ids]

    def check_order(self, key, ids):
        if self.slots == 1:
            new = [job_id for job_id in ids if job_id in self.unstarted[key]]
            assert new == self.unstarted[key][: len(new)]
            return
        due = [job_id for job_id in self.waiting[key] if self.position[job_id] <= self.now]
        due.sort(key=lambda job_id: (-self.priority[job_id], self.position[job_id], job_id))
        if self.priorities == ONE_PRIORITY:
            assert ids == due[: len(ids)]
            return
        # With several priorities, the order within each is best effort. A job that has returned
        # without a delay may also pass a parked one.
        assert set(ids) <= set(due)
        left = max((self.priority[job_id] for job_id in due if job_id not in ids), default=0)
        assert all(self.priority[job_id] >= left for job_id in set(ids) - self.returned_at_once)

    def settle(self, failing=0.4):
        for job_id in self.random.sample(list(self.running), (len(self.running) + 1) // 2):
            key, token = self.running.pop(job_id)
            if self.random.random() >= failing:
                assert scalar(self.db, "select ack(%s, %s)", job_id, token) == "acked"
                self.acked.append(job_id)
                continue
            call = self.random.choice(["retry(%s, %s, 'down', %s)", "release(%s, %s, %s)"])
            delay = self.random.choice([0, 0, 100])
            self.db.execute(f"select {call}", [job_id, token, f"{delay / 100} s"])
            self.waiting[key].add(job_id)
            if delay:
                self.position[job_id] = self.now + delay
                self.returned_at_once.discard(job_id)
            else:
                self.returned_at_once.add(job_id)

    def sweep(self):
        self.db.execute("select sweep(3)")

    def drain(self):
        """Runs the remaining jobs, and checks that each job was acked once."""
        for key in self.paused:
            self.db.execute("select resume_group('q', %s)", [key])
        self.paused.clear()
        idle_since = self.now
        while scalar(self.db, "select count(*) from job"):
            self.claim()
            if self.running:
                idle_since = self.now
            assert self.now - idle_since < 500, f"no claim returns {self.waiting}"
            self.settle(failing=0)
            self.pass_time()
        assert sorted(self.acked) == sorted(self.priority)


class RunWithLimitChanges(Run):
    """Turns sequences into tenants and back. Such a change restores no positions."""

    def change_limit(self):
        slots = self.random.choice([1, 1, 1, 2, 3, UNLIMITED])
        if self.random.random() < 0.4:
            self.slots = slots
            self.db.execute("select alter_queue('q', group_limit => %s)", [slots])
            return
        key = f"g{self.random.randrange(GROUPS)}"
        self.own_slots[key] = self.random.choice([slots, slots, None])
        self.db.execute("select set_group_limits('q', %s, %s)", [key, self.own_slots[key]])

    def check_order(self, key, ids):
        """Whatever the limit, jobs have their first attempts in order if they have one priority."""
        if self.priorities == ONE_PRIORITY:
            new = [job_id for job_id in ids if job_id in self.unstarted[key]]
            assert new == self.unstarted[key][: len(new)]


def seeds(count, *, in_ci):
    return [pytest.param(n, marks=() if n in in_ci else pytest.mark.lab) for n in range(count)]


@pytest.mark.parametrize("seed", seeds(16, in_ci=(0, 4, 8, 12)))
def test_through_random_pauses_and_retries(db, seed):
    inject(db, *SMALL_WRITE_LIMITS)
    slots = (1, 2, 3, 5)[seed % 4]
    run = Run(db, seed, slots, ONE_PRIORITY if slots > 1 and seed >= 8 else MIXED_PRIORITIES)
    weights = {run.enqueue: 2, run.pause_or_resume: 3, run.claim: 8, run.settle: 6, run.sweep: 1}
    run.play(weights, steps=150)
    run.drain()


@pytest.mark.parametrize("seed", seeds(60, in_ci=(0, 2, 4)))
def test_changes_between_sequence_and_tenant_strand_no_job(db, seed):
    """The run never calls sweep(), which would repair a stranded group."""
    inject(db, *SMALL_WRITE_LIMITS * (seed % 2))
    run = RunWithLimitChanges(db, seed, 3, ONE_PRIORITY if seed % 6 >= 4 else MIXED_PRIORITIES)
    run.play(
        {run.enqueue: 2, run.pause_or_resume: 1, run.claim: 8, run.settle: 6, run.change_limit: 5},
        steps=200,
    )
    run.drain()
