"""The jobs of a group start in order, also within one claim and when claims reach their limits."""

import random
from collections import defaultdict

import pytest

from support.postgres.sql import scalar
from support.schema.backlog_states import clock, each_group, in_groups
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, redefine

GROUPS = 6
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


def test_priority_orders_only_the_groups(db):
    db.execute("select create_queue('q', group_limit => 2)")
    for key, priority in ("a", 0), ("a", 9), ("b", 5), (None, 0), (None, 7):
        db.execute("select enqueue('q', group_key => %s, priority => %s)", [key, priority])
    assert scalar(db, "select array(select job_id from claim('q', 'w', 5))") == [5, 3, 1, 2, 4]


class Run:
    """Changes a queue at random, and checks each claim."""

    def __init__(self, db, seed):
        self.db, self.random = db, random.Random(seed)
        self.slots = (1, 2, 3, 5)[seed % 4]
        self.seconds = 0
        self.unstarted, self.running, self.paused = defaultdict(list), {}, set()
        order = "round_robin" if seed % 3 == 0 else "fifo"
        db.execute(
            """select create_queue('q', group_limit => %s, max_attempts => 1000,
                visibility_timeout => '1 day',
                options => jsonb_build_object('group_order', %s::text))""",
            [self.slots, order],
        )

    def pass_time(self):
        self.seconds += self.random.choice([0.01, 0.1, 1])
        self.db.execute(clock(round(self.seconds, 2)))

    def enqueue(self):
        for _ in range(self.random.randint(1, 25)):
            key = f"g{self.random.randrange(GROUPS)}"
            priority = self.random.choice([0, 0, 0, 1])
            query = "select job_id from enqueue('q', group_key => %s, priority => %s)"
            self.unstarted[key].append(scalar(self.db, query, key, priority))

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
            assert ids == sorted(ids)
            assert sum(other == key for other, _ in self.running.values()) <= self.slots
            new = [job_id for job_id in ids if job_id in self.unstarted[key]]
            assert new == self.unstarted[key][: len(new)]
            del self.unstarted[key][: len(new)]

    def settle(self, failing=0.4):
        for job_id in self.random.sample(list(self.running), (len(self.running) + 1) // 2):
            _, token = self.running.pop(job_id)
            call = "ack(%s, %s)"
            if self.random.random() < failing:
                call = self.random.choice(
                    [
                        "retry(%s, %s, 'down', '0 s')",
                        "retry(%s, %s, 'down', '1 s')",
                        "release(%s, %s)",
                    ]
                )
            self.db.execute(f"select {call}", [job_id, token])

    def sweep(self):
        self.db.execute("select sweep(3)")


@pytest.mark.parametrize("seed", range(12))
def test_through_random_pauses_and_retries(db, seed):
    inject(db, *SMALL_WRITE_LIMITS)
    run = Run(db, seed)
    steps = [run.enqueue, run.pause_or_resume, run.claim, run.settle, run.sweep]
    for step in run.random.choices(steps, weights=[2, 3, 8, 6, 1], k=150):
        step()
        run.pass_time()

    for key in run.paused:
        db.execute("select resume_group('q', %s)", [key])
    run.paused.clear()
    for _ in range(2000):
        if not scalar(db, "select count(*) from job"):
            break
        run.claim()
        run.settle(failing=0)
        run.pass_time()
    assert not run.running
    assert not any(run.unstarted.values())
