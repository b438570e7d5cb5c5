"""Health reports an outage soon, and names the limit that holds a backlog."""

import html
import re
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.pages import set_clock

HOUR = timedelta(hours=1)
KINDS = pytest.mark.parametrize("kind", ["sequences", "tenants", "ungrouped"])


class Scene:
    """A queue with a clock that stands still, and a consumer that reports like a worker."""

    def __init__(self, conn, client):
        self.conn, self.client, self.grouped = conn, client, False
        self.counts = {"completed": 0, "retried": 0}
        conn.execute("set search_path = pgq_sql")
        client.alter_queue("q", visibility_timeout=HOUR)
        self.at(0)

    def at(self, seconds):
        set_clock(self.conn, "timestamptz '2100-01-01 00:00:45Z'", seconds)

    def call(self, calls):
        for one in calls.split("; "):
            self.conn.execute(f"select {one}")

    def use(self, kind):
        self.grouped = kind != "ungrouped"
        self.client.alter_queue("q", group_limit=3 if kind == "tenants" else 1)

    def add(self, payload, n):
        for i in range(n):
            self.client.enqueue("q", payload, group_key=f"g{i % 5}" if self.grouped else None)

    def work(self, seconds, delay=5):
        """Run the due jobs, of which those with the payload "bad" fail."""
        self.at(seconds)
        for _ in range(100):
            jobs = self.client.claim("q", "w", n=200)
            if not jobs:
                break
            for job in jobs:
                if job.payload == "bad":
                    self.client.retry(job.job_id, job.token, "down", delay=timedelta(seconds=delay))
                else:
                    self.client.ack(job.job_id, job.token)
                self.counts["retried" if job.payload == "bad" else "completed"] += 1

    def report(self, seconds, every=10):
        self.at(seconds)
        self.client.report_worker(
            "w", ["q"], counts={"q": self.counts}, concurrency=9, running=0,
            every=timedelta(seconds=every),
        )  # fmt: skip
        self.counts = dict.fromkeys(self.counts, 0)

    def findings(self):
        return [one for one in self.client.doctor() if one.subject == 'queue "q"']

    def step(self, seconds, delay=5):
        """Work and report, and return whether doctor and the metrics show an outage."""
        self.work(seconds - 1, delay)
        self.report(seconds)
        found = any("none has succeeded for" in one.detail for one in self.findings())
        (stall,) = (one for one in self.client.stall_metrics() if one.kind == "outage")
        assert bool(stall.duration) == found
        return found


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


@pytest.fixture
def scene(conn, client):
    return Scene(conn, client)


@pytest.fixture
def page_of(database):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield lambda path: html.unescape(web.get(path).raise_for_status().text)


@KINDS
def test_an_outage_is_reported_30_seconds_after_the_last_success(scene, kind):
    scene.use(kind)
    scene.add("good", 120)
    scene.add("bad", 10)
    assert [scene.step(at) for at in (10, 20, 30, 39, 41)] == [False] * 4 + [True]
    assert [one.finding for one in scene.findings()] == ["jobs keep failing"]
    scene.client.enqueue("q", "good")
    assert not scene.step(50)


def test_sequences_need_no_second_failure(scene):
    scene.use("sequences")
    scene.add("good", 120)
    scene.add("bad", 10)
    assert [scene.step(at, delay=3600) for at in (10, 30, 41)] == [False, False, True]


@KINDS
def test_a_queue_that_never_had_a_success(scene, kind):
    scene.use(kind)
    scene.add("bad", 3)
    assert [scene.step(at) for at in (10, 30, 41)] == [False, False, True]
    scene.client.pause_queue("q")
    assert not scene.step(50)


@pytest.mark.parametrize(("failures", "is_outage"), [(1, False), (2, True)])
def test_a_running_job_counts_from_its_third_attempt(scene, failures, is_outage):
    scene.add("bad", 3)
    for at in (10, 20)[:failures]:
        scene.step(at)
    scene.at(30)
    assert len(scene.client.claim("q", "w", n=3)) == 3
    assert scene.step(41) == is_outage


def test_rare_jobs_that_all_fail(scene):
    scene.add("good", 120)
    found = [scene.step(10)]
    for at in (40, 70, 100):
        scene.add("bad", 1)
        found.append(scene.step(at, delay=3600))
    assert found == [False, False, False, True]


def test_reported_failures_count_if_only_new_ones_can_be_examined(scene):
    scene.add("good", 1)
    scene.step(10)
    scene.at(100)
    scene.add("bad", 20)
    assert scene.step(110)


@KINDS
def test_a_few_retries_after_the_work_is_done_raise_nothing(scene, kind):
    scene.use(kind)
    scene.add("good", 100)
    scene.add("bad", 4)
    for at in (10, 50, 100, 1200):
        scene.step(at, delay=3600)
        assert scene.findings() == []


@KINDS
def test_one_poison_job_beside_successes_raises_nothing(scene, kind):
    scene.use(kind)
    scene.client.enqueue("q", "bad", group_key="poison" if scene.grouped else None)
    for at in (10, 110, 210, 310):
        scene.add("good", 2)
        scene.step(at)
        scene.step(at + 50)
        assert scene.findings() == []


def test_jobs_that_failed_long_before_the_last_success_do_not_count(scene):
    scene.add("bad", 3)
    scene.add("good", 100)
    scene.step(10)
    scene.add("good", 1)
    assert [scene.step(at) for at in (80, 120)] == [False, False]


@pytest.mark.parametrize("every", [10, 120])
def test_failures_that_precede_the_next_report_raise_nothing(scene, every):
    scene.report(1, every)
    scene.add("bad", 3)
    scene.add("good", 50)
    scene.work(2, delay=3600)
    scene.at(every)
    assert scene.findings() == []


def test_a_poison_job_raises_nothing_before_the_successes_are_reported(scene):
    scene.report(0)
    scene.add("bad", 1)
    scene.add("good", 5)
    for at in (1, 3, 5):
        scene.work(at, delay=1)
    assert scene.findings() == []


@pytest.mark.parametrize("stopped", [False, True])
def test_a_rate_limit_does_not_delay_no_live_worker(scene, stopped):
    scene.client.alter_queue("q", rate_limit=1, rate_interval=HOUR)
    scene.add("good", 3)
    scene.work(1)
    scene.client.report_worker("w", ["q"], stopped=stopped)
    scene.at(63)
    assert [one.finding for one in scene.findings()] == ["no live worker"]


def test_a_queue_without_reports_needs_three_failures_of_a_job(scene):
    scene.add("bad", 5)
    scene.work(1)
    scene.work(40)
    assert scene.findings() == []
    scene.work(50)
    assert "3 or more times" in scene.findings()[0].detail


def test_an_outage_precedes_its_backlog_and_nothing_advises_a_cancel(scene, page_of):
    scene.use("sequences")
    scene.add("bad", 150)
    scene.step(10)
    scene.step(320)
    findings = scene.findings()
    assert [one.finding for one in findings] == ["jobs keep failing", "backlog behind group"]
    assert not any("cancel" in one.hint for one in findings)
    for path in ("/", "/queues"):
        marks = re.findall(r'"badge warning">([^<]+)', page_of(path).partition("<table")[2])
        assert marks == ["jobs keep failing", "backlog behind group"]
    assert 'queue "<a href="/queue?name=q">q</a>": jobs keep failing' in page_of("/")


NAMED = """set_limit('api', 1, '600 ms'); alter_queue('q', options => '{"limits": ["api"]}')"""
LIMITS = {
    "the max_running of 1 is reached": "alter_queue('q', max_running => 1)",
    "the rate_limit of 1 per 00:00:00.6 is reached": (
        "alter_queue('q', rate_limit => 1, rate_interval => '600 ms')"
    ),
    'limit "api" of 1 per 00:00:00.6 is reached': NAMED,
    'limit "api" of 1 per 00:00:00.6 is paused': f"{NAMED}; pause_limit('api', '1 h')",
    'the rate of 1 per 00:00:00.6 of group "g" is reached': (
        "set_group_limits('q', 'g', unlimited(), 1, '600 ms')"
    ),
    'group "g" is paused': "pause_group('q', 'g', '2101-01-01')",
    "the queue is paused": "pause_queue('q')",
}


@pytest.mark.parametrize(("detail", "setup"), LIMITS.items())
def test_a_backlog_names_its_limit_also_between_two_claims(scene, page_of, detail, setup):
    scene.call(f"""{setup}; alter_queue('q', options => '{{"max_backlog": 1}}')""")
    assert scene.client.backlog_limits() == []
    key = "g" if "group" in detail else None
    for _ in range(9):
        scene.client.enqueue("q", group_key=key)
    scene.report(400)
    for job in scene.client.claim("q", "w"):
        scene.client.ack(job.job_id, job.token)
    for at in (400.1, 400.8):
        scene.at(at)
        assert [one.detail for one in scene.client.backlog_limits()] == [detail]
        backlogs = [one for one in scene.findings() if one.finding.startswith("backlog")]
        assert backlogs or key
        for one in backlogs:
            assert detail in one.detail
            assert one.hint.startswith(f"More workers do not help, because {detail}.")
    shown = 'badge paused">paused' if "pause_queue" in setup else f"Jobs wait because {detail}."
    assert all(shown in page_of(path) for path in ("/", "/queues", "/queue?name=q"))


@pytest.mark.parametrize(
    "setup",
    [
        "alter_queue('q', max_running => 5)",
        "alter_queue('q', rate_limit => 5)",
        f"{NAMED}; set_limit('api', 5, '1 s')",
        "pause_group('q', 'other'); enqueue('q', group_key => 'other')",
    ],
)
def test_a_limit_that_does_not_hold_the_backlog_is_not_blamed(scene, setup):
    scene.client.enqueue_many("q", range(9))
    scene.at(1)
    scene.call(setup)
    scene.report(400)
    scene.client.claim("q", "w")
    (found,) = [one for one in scene.findings() if one.finding == "backlog"]
    assert "add workers" in found.hint


def test_the_rate_of_a_group_counts_from_four_fifths_while_its_jobs_wait(scene):
    scene.call("set_group_limits('q', 'g', unlimited(), 5, '1 h')")
    reasons = []
    for calls in (
        "enqueue('q', group_key => 'g') from generate_series(1, 5); claim('q', 'w', 3)",
        "claim('q', 'w')",
        "claim('q', 'w')",
    ):
        scene.call(calls)
        reasons.append([one.reason for one in scene.client.backlog_limits()])
    assert reasons == [[], ["group rate limit"], []]


def test_a_postponed_job_that_has_started_is_no_backlog(scene):
    scene.call("set_group_limits('q', 'g', unlimited(), 1, '1 min')")
    scene.call("enqueue('q', group_key => 'g') from generate_series(1, 2); claim('q', 'w', 2)")
    scene.call("claim('q', 'w')")
    assert [one.reason for one in scene.client.backlog_limits()] == ["group rate limit"]
    scene.at(70)
    assert len(scene.client.claim("q", "w")) == 1
    assert scene.client.backlog_limits() == []


def test_backlogs_at_a_limit_have_their_own_line(scene, page_of):
    for name in ("a", "b", "c", "d"):
        scene.client.create_queue(name, max_running=1 if name < "c" else None)
        scene.client.enqueue_many(name, range(3))
    scene.call("claim(q, 'w', visibility_timeout => '1 h') from unnest('{a,b}'::text[]) q")
    scene.at(400)
    assert {"backlog at a limit (2)", "backlog (2)"} <= set(
        re.findall("<b>(.*?)</b>", page_of("/"))
    )
