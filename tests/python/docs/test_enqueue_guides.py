"""Runs the examples of the guides on enqueuing jobs, and checks what their text says."""

from datetime import timedelta
from types import SimpleNamespace

import psycopg
import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import Session

from pgq_sql.testing import drain, drain_on_wait
from support.pages import code, create_queues, run_sql, set_clock

CHAIN = code("docs/howto/trees.md#Chains of jobs", "python")


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


@pytest.fixture
def app(database, monkeypatch):
    """The names of the set-up to which the guides link."""
    monkeypatch.setenv("PGQ_DSN", database)
    create_queues("docs/howto/enqueue.md#Set up", database)
    run_python("enqueue.md#Set up", names := {})
    with names["client"]:
        yield names


def run_python(page, names):
    """Run a page's Python, except the chain, which needs the tasks of its own test."""
    exec(code(f"docs/howto/{page}", "python").replace(CHAIN, ""), names)


@pytest.mark.parametrize("page", ["dedup", "groups", "rate-limits", "topics"])
def test_sql_returns_the_rows_shown(conn, page):
    run_sql(conn, f"docs/howto/{page}.md", pause=0.001)


def test_the_aligned_window_ends_at_six(conn):
    for seconds in (-1, 0, 86399):
        set_clock(conn, "timestamptz '2040-01-01 06:00+00'", seconds)
        conn.execute(code("docs/howto/dedup.md#Windows", "sql"))

    assert conn.execute("select count(*) from pgq_sql.jobs").fetchone() == (2,)


def test_enqueue_in_python(conn, database, monkeypatch, capsys):
    monkeypatch.setenv("PGQ_DSN", database)
    names = {}
    run_python("enqueue.md", names)
    run_python("topics.md", names)
    with names["client"] as client:
        drain(client, names["tasks"], reraise=True)
        orders = [(job.payload["order"], job.attempt) for job in client.claim("orders", "me", 20)]

    receipts = [int(line.split()[-1]) for line in capsys.readouterr().out.splitlines()]
    assert receipts == [9, 12, 7, 10, 11, 13, 17]
    assert orders == [(12, 1), (7, 1), (11, 1)]


def test_expiry_counts_from_the_run_time_and_ends_a_running_retry(conn, app):
    client, hour = app["client"], timedelta(hours=1)
    client.enqueue("default", delay=hour, expires_in=hour, visibility_timeout=9 * hour)
    set_clock(conn, "clock_timestamp()", 5400)
    (job,) = client.claim("default", "me")
    client.retry(job.job_id, job.token)
    set_clock(conn, "clock_timestamp()", 7000)
    (job,) = client.claim("default", "me")

    set_clock(conn, "clock_timestamp()", 7300)
    client.sweep()

    assert client.ack(job.job_id, job.token) == "gone"
    assert conn.execute("select reason from pgq_sql.dead_jobs").fetchall() == [("expired",)]


def test_transactions(conn, database, app):
    page = "transactions.md#Enqueue in your transaction"
    conn.execute("create table orders (id int, total int)")
    run_python("enqueue.md#Enqueue a job", app)
    conn.execute("select pgq_sql.purge_queue(queue) from pgq_sql.queues")

    class Order:
        id = 8

    class SessionWithoutModels(Session):
        def add(self, instance): ...

    engine = create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(database))
    names = {"psycopg": psycopg, "dsn": database, "Session": SessionWithoutModels}
    run_python(page, app | names | {"engine": engine, "order": Order})
    engine.dispose()
    conn.execute(code(f"docs/howto/{page}", "sql") + "insert into orders values (9, 1)")

    payloads = [row[0] for row in conn.execute("select payload from pgq_sql.jobs order by job_id")]
    assert payloads == [{"order_id": 7}, {"order": 7}, {"order_id": 8}, {"order": 9}]


def test_a_transactional_task(conn, app):
    conn.execute("create table accounts as select 1 id, 100 balance")
    names = app | {"psycopg": psycopg}
    exec(
        code("docs/howto/transactions.md#Commit a job's changes with its ack", "python").split(
            "def pay"
        )[0],
        names,
    )
    names["tasks"].create_queues()

    job = names["withdraw"].enqueue(10)
    names["tasks"].worker(["default"]).run(until_idle=True)

    assert job.result(0) == 10
    assert conn.execute("select balance from accounts").fetchone() == (90,)


def test_a_trigger_must_cast_json(conn):
    trigger = code("docs/howto/transactions.md#Triggers", "sql").replace(
        "create ", "create or replace "
    )
    payload = "jsonb_build_object('order', new.id)"
    conn.execute("create table orders (id int); select pgq_sql.create_queue('orders')")

    conn.execute(trigger.replace(payload, "row_to_json(new)"))
    with pytest.raises(psycopg.errors.UndefinedFunction):
        conn.execute("insert into orders values (1)")

    conn.execute(trigger.replace(payload, "row_to_json(new)::jsonb"))
    conn.execute("insert into orders values (2)")
    assert conn.execute("select payload from pgq_sql.jobs").fetchall() == [({"id": 2},)]


@pytest.mark.parametrize(
    ("page", "output"),
    [
        ("dedup.md", "Hello\n"),
        ("rate-limits.md", "paid\n"),
        ("trees.md", "made ['100-cat.png', '800-cat.png']\n"),
    ],
)
def test_tasks_print_what_the_guide_says(app, capsys, page, output):
    app["post"] = lambda _: SimpleNamespace(status_code=200)
    run_python(page, app)

    drain(app["client"], app["tasks"], with_scheduled=True, reraise=True)

    assert capsys.readouterr().out == output


@pytest.mark.parametrize(("widths", "made"), [([1, 2], "['1-a', '2-a']"), ([], "[]")])
def test_a_handler_with_children_runs_its_last_part_once(app, capsys, widths, made):
    run_python("trees.md", app)
    drain(app["client"], app["tasks"], reraise=True)
    capsys.readouterr()

    app["make_sizes"].enqueue("a", widths)
    drain(app["client"], app["tasks"], reraise=True)

    assert capsys.readouterr().out == f"made {made}\n"


@pytest.mark.parametrize(
    ("widths", "outcome", "restored"), [([0], "inserted", False), ([0, 1], "existing", True)]
)
def test_a_tree_is_superseded_unless_a_child_has_succeeded(app, widths, outcome, restored):
    client = app["client"]
    run_python("trees.md", app)
    drain(client, app["tasks"], reraise=True)
    app["submit"]("a", widths)
    (failed,) = client.claim("default", "me")
    client.dead_letter(failed.job_id, failed.token)
    drain(client, app["tasks"], reraise=True)

    assert app["submit"]("a", [1, 2]) == outcome
    assert (client.restore_job(failed.parent_id) != "duplicate") == restored


def test_results(app):
    task, calls = code("docs/howto/results.md", "python").split("\n\n")
    exec(task, app)

    with drain_on_wait(app["client"], app["tasks"]) as runs:
        exec(calls, app)

    assert len(runs) == 1


def test_schedules(conn, app):
    run_python("schedules.md", app)

    app["tasks"].worker(schedules=app["SCHEDULES"]).run(until_idle=True)

    names = conn.execute("select name from pgq_sql.schedules order by 1").fetchall()
    expected = ["billing", "carts of shop 7", "cleanup", "delete_carts", "hourly"]
    assert [name for (name,) in names] == expected


@pytest.mark.parametrize(("name", "period", "runs"), [("cleanup", 60, 1), ("billing", 3600, 11)])
def test_a_schedule_after_ten_failed_ticks(client, conn, app, name, period, runs):
    def settle(call):
        query = f"select pgq_sql.{call} from pgq_sql.claim('default', 'me', 100)"
        return conn.execute(query).rowcount

    start = "timestamptz '2030-01-01 00:00:01Z'"
    set_clock(conn, start, 0)
    client.alter_queue("default", retry_for=timedelta(days=1))
    run_python("schedules.md", app)
    app["tasks"].worker(schedules=app["SCHEDULES"]).run(until_idle=True)
    conn.execute("select pgq_sql.unschedule(name) from pgq_sql.schedules where name <> %s", [name])
    # The claims below stand for that worker. Without it, only one job would wait at a time.
    conn.execute("update pgq_sql.schedule_report set stopped = false, silent_at = '2031-01-01'")

    for tick in range(1, 11):
        set_clock(conn, start, tick * period)
        assert settle("retry(job_id, token)") == 1

    set_clock(conn, start, 11 * period)
    assert [settle("ack(job_id, token)") for _ in range(runs + 1)] == [1] * runs + [0]


@pytest.mark.parametrize("failing", ["reserve", "charge", None])
def test_a_chain_of_jobs_stops_at_a_failure(conn, app, failing):
    order, calls = ["reserve", "charge", "ship"], []

    def define(name):
        @app["tasks"].task(name, max_attempts=1)
        def task(order: int) -> None:
            calls.append(name)
            if name == failing:
                raise ConnectionError(name)

        return task

    names = app | {name: define(name) for name in order}
    exec(CHAIN, names)
    app["tasks"].worker().run(until_idle=True)

    assert calls == order[: order.index(failing or "ship") + 1]
    assert conn.execute("select count(*) from pgq_sql.jobs").fetchone() == (0,)


@pytest.mark.parametrize(
    ("options", "outcomes"), [({}, ["existing"]), ({"dedup_mode": "replace"}, ["inserted"] * 2)]
)
def test_a_task_that_enqueues_its_next_run_needs_replace(app, options, outcomes):
    found = []

    @app["tasks"].task(dedup_key="poll", **options)
    def poll(left: int) -> None:
        if left:
            found.append(poll.enqueue(left - 1).outcome)

    poll.enqueue(2)
    drain(app["client"], app["tasks"], reraise=True)

    assert found == outcomes
