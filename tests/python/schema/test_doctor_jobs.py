"""The findings of doctor() about jobs that do not run."""

from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain
from support.pages import set_clock
from support.postgres.servers import ROOT
from support.schema.injection import inject, no_catalog_checks

CLOCK = (ROOT / "tests" / "sql" / "support" / "clock.sql").read_text()


def found(client, finding):
    return [one for one in client.doctor() if one.finding == finding]


def test_blocked_group(client):
    client.create_queue("pay", max_attempts=1, dead_group="block")
    client.enqueue("pay", 0, group_key="g")
    (job,) = client.claim("pay", "w")
    client.retry(job.job_id, job.token, error="HTTP 502")
    assert found(client, "blocked group") == [], "no job waits yet"
    for n in range(3):
        client.enqueue("pay", n, group_key="g")
    client.enqueue("pay", 0, group_key="other")
    for _ in ("before the jobs are parked", "after"):
        (one,) = found(client, "blocked group")
        assert (one.severity, one.subject) == ("warning", 'queue "pay"')
        assert one.detail.startswith("3 jobs wait")
        assert one.detail.endswith(f"job {job.job_id}")
        client.claim("pay", "w", 10)
    client.unblock_group("pay", "g")
    assert [one.finding for one in client.doctor()] == ["jobs are dying"]


def test_outbox_fails(client, conn):
    client.create_queue("out")
    client.enqueue_outbox("out", "mails", 1)
    client.enqueue("q", 1, max_attempts=9, headers={"queue": "mails"})
    fail = "select pgq_sql.retry(job_id, token, error => 'secret', delay => %s::interval)"
    for delay in ("0", "0", "1 min"):
        assert client.doctor() == []
        for queue in ("out", "q"):
            conn.execute(f"{fail} from pgq_sql.claim(%s, 'w')", [delay, queue])
    (one,) = found(client, "outbox fails")
    assert (one.severity, one.subject) == ("warning", 'queue "out"')
    assert "secret" not in one.detail


def test_unknown_task(client, conn):
    def work():
        return None

    inject(conn, no_catalog_checks)
    start = "timestamptz '2100-01-01 00:00Z'"
    older, newer = Tasks(client), Tasks(client)
    older.task(queue="q", name="old")(work)
    job = newer.task(queue="q", name="new")(work).enqueue()
    set_clock(conn, start, 0)
    older.worker().run(until_idle=True)
    (one,) = found(client, "unknown task")
    assert (one.severity, one.subject) == ("warning", 'queue "q"')
    assert 'task "new" of 1 or more jobs' in one.detail
    assert client.get_job(job.job_id).last_error is None

    client.promote(job.job_id)
    conn.execute("select pgq_sql.release(job_id, token, '1 h') from pgq_sql.claim('q', 'w')")
    assert found(client, "unknown task") == [], "an ordinary snooze"
    for hours in (2, 27):
        set_clock(conn, start, hours * 3600)
        drain(client, older)
    assert client.get_job(job.job_id).attempt == 1
    assert len(found(client, "unknown task")) == 1, "after a day, the job is retried"


def test_a_dead_letter_queue_needs_no_workers(client, conn, admin):
    conn.execute("""select pgq_sql.create_queue(name, options => '{"max_backlog": 1}')
        from unnest('{letters,plain}'::text[]) name""")
    client.create_queue("source", dead_letter_queue="letters")
    for queue in ("letters", "plain") * 2:
        client.enqueue(queue, 1)
    admin.execute(CLOCK.encode())
    inject(conn, no_catalog_checks)
    conn.execute("set test.ahead = '10 min'")
    advice = conn.execute("""select subject, count(*), bool_or(hint ~* 'workers')
        from pgq_sql.doctor() where finding ~ '^backlog' group by 1 order by 1""")
    assert advice.fetchall() == [('queue "letters"', 2, False), ('queue "plain"', 2, True)]
