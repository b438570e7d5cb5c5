"""A consumer that sleeps as the server says starts a job about a second after its commit."""

from datetime import timedelta

import pytest

from support.postgres.sql import scalar
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject

FOREVER = 10**9
NEXT_CLAIM = """
    select outcome, run_at - observed_at
    from settle_and_claim(
      '{q}', 'w', 0, options => '{"next_claim": true, "expect_commits": true}')"""
PASSED = "select count(*) from passed_producer"


class Queue:
    """The queue "q" with one consumer, on a clock that only `sleep` moves."""

    def __init__(self, connect):
        self._connect, self._seconds = connect, 0.0
        self._sessions = []
        self.consumer = self._open()
        inject(self.consumer, STOPPED_CLOCK)
        self.consumer.execute("select create_queue('q', visibility_timeout => '1 day')")

    def _open(self):
        conn = self._connect(options="-c search_path=pgq_sql")
        conn.execute(f"set test.seconds = '{self._seconds} s'")
        self._sessions.append(conn)
        return conn

    def sleep(self, seconds):
        self._seconds += seconds
        for conn in self._sessions:
            conn.execute(f"set test.seconds = '{self._seconds} s'")

    def open_producer(self, call="enqueue('q', '\"late\"')"):
        producer = self._open()
        producer.execute(f"begin; select {call}")
        return producer

    def work(self, seconds, step=0.5):
        """Run other jobs, so that the head advances."""
        for _ in range(int(seconds / step)):
            self.sleep(step)
            self.consumer.execute("select enqueue('q')")
            self.consumer.execute("select ack(job_id, token) from claim('q', 'w', 10)")

    def claim(self, n):
        """Claim up to n jobs and return their payloads."""
        rows = self.consumer.execute("select payload from claim('q', 'w', %s)", [n])
        return [payload for (payload,) in rows]

    def delay(self, queue="q"):
        return scalar(self.consumer, "select claim_delay_ms(%s, %s)", queue, FOREVER)

    def next_claim(self):
        """Return the seconds until the next claim, or None if only a notification requires one."""
        outcome, due_in = self.consumer.execute(NEXT_CLAIM).fetchone()
        assert outcome == "idle"
        return due_in and due_in.total_seconds()

    def polls(self):
        """Return the seconds that poll_queues and its variant for open producers name."""
        ask = """select extract(epoch from plain.due_in), extract(epoch from expecting.due_in)
            from poll_queues('{q}') plain, poll_queues_expecting_commits('{q}') expecting"""
        return self.consumer.execute(ask).fetchone()

    def wait_for_job(self):
        """Claim and sleep as `next_claim` says, and return the seconds until a job came."""
        start = self._seconds
        while not self.consumer.execute("select ack(job_id, token) from claim('q', 'w')").rowcount:
            self.sleep(self.next_claim())
        return self._seconds - start

    def pause_sweeps(self):
        """Do what a sweep of 10 seconds does."""
        self.consumer.execute("update mark set sweep_at = _now() + interval '200 s'")


@pytest.fixture
def queue(connect):
    return Queue(connect)


@pytest.mark.parametrize(
    "call",
    [
        "enqueue('q')",
        "enqueue('q', priority => 5)",
        "enqueue('q', group_key => 'g')",
        "enqueue_many('q', array['1'::jsonb], priorities => '{-3}')",
        "publish('topic')",
        "enqueue('other', priority => g) from generate_series(1, 20) g; select enqueue('q')",
    ],
)
@pytest.mark.parametrize("end", ["commit", "rollback"])
def test_the_answers_while_a_producer_is_open(queue, call, end):
    conn = queue.consumer
    conn.execute("select create_queue('other'), subscribe('topic', 'q')")
    producer = queue.open_producer(call)

    assert (queue.delay(), queue.delay("q*")) == (FOREVER, FOREVER)
    assert queue.next_claim() == 0.5
    assert queue.polls() == (None, 0.5)

    producer.execute(end)
    conn.execute("select ack(job_id, token) from claim('q', 'w')")
    assert queue.next_claim() is None
    assert queue.polls() == (None, None)


@pytest.mark.parametrize(
    "options", ['{"next_claim": true}', '{"next_claim": true, "expect_commits": false}']
)
def test_an_open_producer_does_not_count_without_the_option(queue, options):
    ask = "select outcome, run_at - observed_at from settle_and_claim('{q}', 'w', 0, options => %s)"
    queue.open_producer()
    assert queue.consumer.execute(ask, [options]).fetchall() == [("idle", None)]
    queue.consumer.execute("select enqueue('q', delay => '30 s')")
    assert queue.consumer.execute(ask, [options]).fetchall() == [("idle", timedelta(seconds=30))]


def test_the_option_returns_no_row_without_next_claim(queue):
    queue.open_producer()
    ask = """select from settle_and_claim('{q}', 'w', options => '{"expect_commits": true}')"""
    assert queue.consumer.execute(ask).rowcount == 0


def test_an_open_producer_of_a_queue_without_notifications(queue):
    queue.consumer.execute("select alter_queue('q', notify => false)")
    queue.open_producer()
    assert queue.consumer.execute(NEXT_CLAIM).fetchall() == [("poll", timedelta(seconds=0.5))]


def test_a_delayed_job_beside_an_open_producer(queue):
    queue.consumer.execute("select enqueue('q', delay => '30 s')")
    queue.open_producer()
    assert (queue.delay(), queue.delay("q*"), queue.next_claim()) == (30_000, 30_000, 0.5)
    assert queue.polls() == (30, 0.5)
    queue.sleep(29.75)
    assert (queue.delay(), queue.delay("q*"), queue.next_claim()) == (250, 250, 0.25)


@pytest.mark.parametrize("open_for", [1, 2.5, 3, 10])
def test_the_default_of_max_ms_finds_a_late_job(queue, open_for):
    queue.work(1)
    producer = queue.open_producer()
    queue.work(open_for)
    queue.pause_sweeps()
    producer.execute("commit")

    slept = 0
    while not (claimed := queue.claim(1)) and slept < 1000:
        delay = scalar(queue.consumer, "select claim_delay_ms('q')")
        queue.sleep(delay / 1000)
        slept += delay
    assert claimed == ["late"]


@pytest.mark.parametrize(("end", "delay"), [("commit", 50), ("rollback", FOREVER)])
def test_a_late_job_is_due_once_its_producer_has_committed(queue, end, delay):
    queue.work(1)
    producer = queue.open_producer()
    queue.work(4)
    assert queue.delay() == FOREVER

    producer.execute(end)
    assert queue.claim(1) == []
    assert (queue.delay(), queue.delay("q*")) == (delay, delay)

    queue.sleep(1)
    assert queue.claim(1) == ["late"] * (end == "commit")
    assert queue.delay() == FOREVER


@pytest.mark.parametrize("limit", ["max_running => 1", "rate_limit => 1, rate_interval => '1 h'"])
def test_a_late_job_is_not_due_at_a_limit(queue, limit):
    producer = queue.open_producer()
    queue.work(4)
    queue.consumer.execute(f"select alter_queue('q', {limit}); select enqueue('q', '1')")
    assert queue.claim(1) == [1]
    producer.execute("commit")

    assert 3_600_000 <= queue.delay() < FOREVER


def test_a_running_job_is_not_a_late_job(queue):
    producer = queue.open_producer()
    queue.consumer.execute("select enqueue('q'); select claim('q', 'w')")
    queue.work(4)
    producer.execute("rollback")

    assert queue.delay() > 1000


def test_the_producer_of_another_queue_changes_nothing(queue):
    queue.consumer.execute("select create_queue('other')")
    queue.open_producer("enqueue('other')")
    assert queue.next_claim() is None
    assert queue.polls() == (None, None)


def test_the_open_producer_of_a_paused_queue_changes_no_poll(queue):
    queue.consumer.execute("select pause_queue('q')")
    queue.open_producer()
    assert queue.polls() == (None, None)


def test_a_pause_and_a_limit_still_apply(queue):
    conn = queue.consumer
    conn.execute("select alter_queue('q', max_running => 1), enqueue('q'), enqueue('q')")
    conn.execute("select claim('q', 'w', 1, '30 s')")
    queue.open_producer()
    assert queue.delay() == 30_000
    assert conn.execute(NEXT_CLAIM).fetchall() == [("blocked", timedelta(seconds=30))]
    conn.execute("select pause_queue('q')")
    assert (queue.delay(), queue.next_claim()) == (FOREVER, None)


@pytest.mark.parametrize("has_running_job", [False, True])
@pytest.mark.parametrize("sweeps_pause", [False, True])
@pytest.mark.parametrize("open_for", [1, 2.5, 3, 10])
def test_a_job_below_the_head(queue, open_for, sweeps_pause, has_running_job):
    if has_running_job:
        queue.consumer.execute("select enqueue('q'); select claim('q', 'w')")
    queue.work(1)
    producer = queue.open_producer()
    queue.work(open_for)
    if sweeps_pause:
        queue.pause_sweeps()
    producer.execute("commit")

    assert queue.wait_for_job() <= 1
    assert (queue.next_claim(), scalar(queue.consumer, PASSED)) == (None, 0)


def test_an_older_open_producer_does_not_delay_the_job(queue):
    older = queue.open_producer()
    queue.work(5)
    newer = queue.open_producer()
    queue.work(5)
    queue.pause_sweeps()

    newer.execute("commit")
    assert queue.wait_for_job() <= 1
    assert queue.next_claim() == 0.5
    older.execute("commit")
    assert queue.wait_for_job() <= 1


def test_a_producer_that_the_head_passes_after_an_idle_time(queue):
    queue.work(1)
    producer = queue.open_producer()
    queue.sleep(3600)
    queue.work(3)
    queue.pause_sweeps()
    producer.execute("commit")

    assert queue.wait_for_job() <= 1


def test_more_late_jobs_than_one_claim_recovers(queue):
    producer = queue.open_producer("enqueue_many('q', array_fill('1'::jsonb, '{2500}'))")
    queue.work(4)
    queue.pause_sweeps()
    producer.execute("commit")

    queue.sleep(1)
    claim = "select ack(job_id, token) from claim('q', 'w', 5000)"
    assert [queue.consumer.execute(claim).rowcount for _ in range(4)] == [1000, 1000, 500, 0]
    assert scalar(queue.consumer, PASSED) == 0


def test_a_rollback_leaves_the_queue_idle(queue):
    producer = queue.open_producer()
    queue.work(4)
    assert scalar(queue.consumer, PASSED) == 1
    producer.execute("rollback")

    queue.sleep(1)
    queue.consumer.execute("select claim('q', 'w')")
    assert (queue.next_claim(), scalar(queue.consumer, PASSED)) == (None, 0)


def test_a_producer_that_the_head_waits_for_leaves_the_queue_idle(queue):
    queue.work(1)
    producer = queue.open_producer()
    queue.work(1.5)
    queue.consumer.execute("select sweep()")
    producer.execute("commit")

    assert queue.wait_for_job() == 0
    assert queue.next_claim() is None


def test_a_late_job_that_has_not_expired(queue):
    producer = queue.open_producer("enqueue('q', expires_in => '1 day')")
    queue.work(4)
    queue.pause_sweeps()
    producer.execute("commit")

    assert queue.wait_for_job() <= 1


def test_the_recovery_keeps_the_lease_of_a_running_job(queue):
    conn = queue.consumer
    producer = queue.open_producer()
    conn.execute("select enqueue('q')")
    running = conn.execute("select job_id, token from claim('q', 'w')").fetchone()
    run_at = "select run_at from jobs where job_id = %s"
    was_due_at = scalar(conn, run_at, running[0])
    queue.work(4)
    queue.pause_sweeps()
    producer.execute("commit")

    queue.sleep(1)
    assert queue.claim(10) == ["late"]
    assert scalar(conn, run_at, running[0]) == was_due_at
    assert scalar(conn, "select ack(%s, %s)", *running) == "acked"


def test_the_recovery_keeps_the_position_of_the_job_at_the_head(queue):
    producer = queue.open_producer()
    queue.work(4)
    queue.consumer.execute("select enqueue('q', to_jsonb(n)) from generate_series(1, 4) n")
    # Each claim moves the head to the first ready job, and then claims that job.
    queue.sleep(3)
    assert queue.claim(1) == [1]
    queue.pause_sweeps()
    producer.execute("commit")

    queue.sleep(1)
    assert queue.claim(10) == [2, 3, 4, "late"]


def test_a_claim_skips_a_locked_late_job(queue):
    conn = queue.consumer
    producer = queue.open_producer("enqueue('q', to_jsonb(n)) from generate_series(1, 2) n")
    queue.work(4)
    queue.pause_sweeps()
    producer.execute("commit")
    producer.execute("begin; select cancel(1)")

    queue.sleep(1)
    assert queue.claim(10) == [2]
    producer.execute("rollback")
    conn.execute("select sweep()")
    assert queue.claim(10) == [1]
