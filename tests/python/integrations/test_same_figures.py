"""SQL, the command line, the metrics and the dashboard give the same counts for one database."""

import re
from collections import Counter
from datetime import timedelta

import psycopg
import pytest
from starlette.testclient import TestClient

from pgq_sql import Client, router
from pgq_sql.metrics import STATES, QueueMetrics
from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json
from support.postgres.servers import wait_until

HOUR = timedelta(hours=1)
SHARDS = {"mails": 0, "sms": 0, "letters": 0, "groups": 1, "paused": 2, "again": 2}
JOBS = {
    "mails": {"ready": 2, "running": 1, "scheduled": 3, "suspended": 1, "dead": 1, "done": 2},
    "sms": {"waiting": 1, "ready": 1, "cancelled": 1},
    "letters": {"ready": 5, "running": 1},
    "groups": {"waiting": 3, "running": 1, "dead": 1},
    "paused": {"ready": 4},
    "again": {"dead": 3},
}
LETTERS = {"mails": 3, "sms": 2}
ALL_STATES = (*STATES, "done", "cancelled")


def populate(dsn, shards):
    """Create JOBS and LETTERS. `shards` has the URI of each shard, for the calls of workers."""
    with Client(dsn) as client:

        def claim(queue, n=1, **options):
            with Client(shards[SHARDS[queue]]) as worker:
                return worker.claim(queue, "w", n, **options)

        def kill(queue, n, **options):
            for _ in range(n):
                client.dead_letter_job(client.enqueue(queue, **options).job_id, error="boom")

        client.create_queue("letters")
        client.create_queue("mails", keep_done=HOUR, visibility_timeout=HOUR)
        kill("mails", 1)
        client.alter_queue("mails", dead_letter_queue="letters")
        kill("mails", 3)
        client.enqueue_many("mails", [1, 2, 3, 4, 5], priorities=[0, 0, 1, 1, 2])
        with Client(shards[0]) as worker:
            for job in claim("mails", 3)[:2]:
                worker.ack(job.job_id, job.token)
        client.enqueue_many("mails", [1, 2, 3], delays=[HOUR] * 3)
        client.suspend(client.enqueue("mails").job_id)

        client.create_queue("sms", dead_letter_queue="letters", keep_done=HOUR)
        kill("sms", 2)
        client.cancel(client.enqueue("sms").job_id)
        client.enqueue("sms", depends_on=[client.enqueue("sms").job_id])
        client.enqueue("letters", "not a dead letter")
        claim("letters", visibility_timeout=HOUR)

        client.create_queue("groups", dead_group="block", visibility_timeout=HOUR)
        client.enqueue("groups", group_key="blocked")
        (job,) = claim("groups")
        with Client(shards[1]) as worker:
            worker.dead_letter(job.job_id, job.token, "boom")
        for key in ("blocked", "blocked", "busy", "busy"):
            client.enqueue("groups", group_key=key)
        assert len(claim("groups", 9)) == 1
        assert len(client.blocked_groups()) == 1

        # The dead jobs of a dropped queue keep its name.
        for n in (2, 1):
            client.create_queue("again")
            kill("again", n)
            if n == 2:
                client.drop_queue("again", force=True)

        client.create_queue("paused")
        client.enqueue_many("paused", [1, 2, 3, 4])
        assert claim("paused", 2, visibility_timeout=timedelta(milliseconds=50))
        client.pause_queue("paused")
        wait_until(lambda: not client.count_jobs(queue="paused", state="running"))


@pytest.fixture(params=["database", pytest.param("cluster", marks=pytest.mark.lab)])
def dsn(request):
    place = request.getfixturevalue(request.param)
    if request.param == "database":
        populate(place, [place] * 3)
        return place
    for queue, shard in SHARDS.items():
        router.place(place.dsn, queue, shard)
    populate(place.dsn, place.shards)
    return place.dsn


def check(rows, states=ALL_STATES):
    """Assert that the rows (queue, state, count) add up to JOBS, for the given states."""
    found = Counter()
    for queue, state, count in rows:
        found[queue, state] += int(count)
    assert dict(+found) == {
        (queue, state): count
        for queue, counts in JOBS.items()
        for state, count in counts.items()
        if state in states
    }


def check_errors(groups):
    """Check rows (origin, dead-letter queue, count) of dead jobs by error."""
    check([(queue, "dead", n) for queue, letters, n in groups if not letters], ["dead"])
    assert {queue: int(n) for queue, letters, n in groups if letters} == LETTERS


def total(state=None, queue=None):
    return sum(
        count
        for name, counts in JOBS.items()
        for key, count in counts.items()
        if queue in (None, name) and state in (None, key)
    )


def test_every_place_gives_the_same_counts(dsn):
    with Client(dsn) as client:
        check_sql(dsn, client)
        check_metrics(client)
    check_commands(dsn)
    with TestClient(create_app(dsn, auth=lambda _: True)) as web:
        check_dashboard(lambda path: " ".join(web.get(path).raise_for_status().text.split()))


def check_sql(dsn, client):
    with psycopg.connect(dsn) as conn:
        check(conn.execute("select queue, state, 1 from pgq_sql.all_jobs"))
        check(conn.execute("select queue, state, 1 from pgq_sql.jobs"), set(STATES) - {"dead"})
        check(conn.execute("select queue, 'dead', 1 from pgq_sql.dead_jobs"), ["dead"])
    check((one.queue, one.state, one.count) for one in client.count_jobs())
    check((one.queue, one.state, one.count) for q in JOBS for one in client.count_jobs(queue=q))
    check((q, s, client.count_matching({"queue": q, "state": s})) for q in JOBS for s in ALL_STATES)
    check(((q, s, getattr(client.queue_stats(q), s)) for q in JOBS for s in STATES), STATES)
    for state in ALL_STATES:
        assert client.count_matching({"state": state}) == total(state)
    assert {one.origin: one.count for one in client.count_dead_letters()} == LETTERS
    by_queue = [one for q in JOBS for one in client.count_dead_by_error(q) if one.origin == q]
    for groups in client.count_dead_by_error(), by_queue:
        check_errors([(one.origin, one.dead_letter_queue, one.count) for one in groups])


def check_metrics(client):
    samples = {family.name: family.samples for family in QueueMetrics(client).collect()}
    check(((s.labels["queue"], s.labels["state"], s.value) for s in samples["pgq_jobs"]), STATES)
    assert {s.labels["queue"]: s.value for s in samples["pgq_dead_letters"]} == LETTERS
    assert [s.labels["queue"] for s in samples["pgq_paused"] if s.value] == ["paused"]


def check_commands(dsn):
    stats = pgq_json(dsn, "stats")
    check(((row["queue"], state, row[state]) for row in stats for state in STATES), STATES)
    assert {r["queue"]: r["dead_letters"]["count"] for r in stats if r["dead_letters"]} == LETTERS
    for command in ("stats", "top"):
        text = pgq(dsn, command).out
        heading, *rows = (line.split()[:7] for line in text.splitlines())
        if command == "top":
            assert rows.pop() == ["all", *(str(total(state)) for state in heading[1:])]
        check(((row[0], heading[i], row[i]) for row in rows for i in range(1, 7)), STATES)
        notes = re.findall(r"(?m)^(\w+) .* (\d+) dead letters in letters", text)
        assert {queue: int(n) for queue, n in notes} == LETTERS
    paused = {row["queue"]: row["paused"] for row in pgq_json(dsn, "queues")}
    assert paused == {row["queue"]: row["paused"] for row in stats}
    check((job["queue"], job["state"], 1) for job in pgq_json(dsn, "jobs"))
    check(((job["queue"], "dead", 1) for job in pgq_json(dsn, "dead")), ["dead"])
    assert pgq_json(dsn, "jobs", "--count") == {"count": total()}
    groups = pgq_json(dsn, "dead", "--by-error")
    check_errors([(one["origin"], one["dead_letter_queue"], one["count"]) for one in groups])


def check_dashboard(get):
    link = r'href="/jobs\?queue=(\w+)&amp;state=(?!retrying)(\w+)">[^<\d]*(?:<strong>)?(\d+)<'
    letters = r'href="/dead\?queue=(\w+)">(\d+) dead letters<'
    for page in get("/"), get("/queues"), "".join(get(f"/queue?name={queue}") for queue in JOBS):
        check(re.findall(link, page), STATES)
        assert {queue: int(n) for queue, n in re.findall(letters, page)} == LETTERS
    retrying = r'queue=(\w+)&amp;state=retrying">(\d+)<'
    assert re.findall(retrying, get("/")) == [("paused", "2")]
    for queue in (None, *JOBS):
        page = get(f"/jobs?queue={queue or ''}")
        assert f"<h2>{total(queue=queue)} jobs</h2>" in page
        tabs = re.findall(r'>(\w+) <span class="[^"]*">(\d+)</span></a>', page)
        counts = {name.lower(): int(n) for name, n in tabs}
        assert (counts.pop("retrying"), counts.pop("sleeping")) == (
            2 * (queue in (None, "paused")),
            0,
        )
        assert counts == {state or "all": total(state, queue) for state in (None, *ALL_STATES)}
    group = r'data-label="Jobs"><b>(\d+)</b>.*?href="/dead\?queue=(\w+)">\w+</a> (→)?'
    check_errors([(queue, arrow, n) for n, queue, arrow in re.findall(group, get("/dead"))])
