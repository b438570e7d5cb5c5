"""The jobs of a tree that was enqueued again stay dead, or return with a warning."""

from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import Client
from pgq_sql._db._server_warnings import collected_warnings
from pgq_sql._schema import _install
from support.postgres.servers import wait_for_lock


@pytest.fixture
def warnings():
    with collected_warnings() as collected:
        yield collected


def chain(client, names="abc"):
    """Enqueue each job as the child of the next. The last one has an external id."""
    ids, options = {}, {"external_id": "e"}
    for name in reversed(names):
        ids[name] = client.enqueue("q", name, on_dead="cancel", **options).job_id
        options = {"parent_id": ids[name]}
    return ids


def work(client):
    return "".join(job.payload for _ in range(6) for job in client.pop("q"))


def superseded(client, names="abc", dies="a"):
    """Return the ids of a failed chain whose repetition has finished."""
    ids = chain(client, names)
    client.dead_letter_job(ids[dies])
    chain(client, names)
    assert work(client) == names
    return ids


def change(client, action, queue="q", **options):
    changes = client.change_jobs(action, {"queue": queue}, **options)
    return {one.job_id: one.outcome for one in changes}


def assert_warned(warnings, detail):
    assert len(warnings) == 1
    assert f"work may be done twice: {detail}." in warnings.pop()


@pytest.mark.parametrize(("names", "dead"), [("ab", "a"), ("abcd", "a"), ("abcd", "ab")])
def test_no_bulk_call_returns_a_member(client, warnings, names, dead):
    ids = superseded(client, names, dies=dead[-1])
    for name in names.removeprefix(dead):
        assert client.restore_job(ids[name]) == "duplicate"
    skipped = {ids[name]: "parent ended" for name in dead}
    for dry_run in (True, False):
        assert client.redrive(queue="q", dry_run=dry_run) == []
        assert change(client, "redrive", dry_run=dry_run) == skipped
    assert (work(client), warnings) == ("", [])
    assert change(client, "discard") == dict.fromkeys(skipped, "discarded")


@pytest.mark.parametrize("way", ["redrive", "filter"])
@pytest.mark.parametrize("dead", ["a", "ab"])
def test_a_job_that_is_named_returns(client, warnings, way, dead):
    ids = superseded(client, dies=dead[-1])
    for dry_run in (True, False):
        if way == "redrive":
            rows = client.redrive([ids["a"]], dry_run=dry_run)
        else:
            rows = client.change_jobs("redrive", {"ids": [ids["a"]]}, dry_run=dry_run)
        assert {row.job_id for row in rows if row.outcome == "redriven"} == set(map(ids.get, dead))
        assert f"job {ids['c']} waited for job {ids['a']}" in warnings.pop()
    assert (work(client), warnings) == (dead, [])


def test_only_the_latest_of_several_failed_trees_is_resumed(client, warnings):
    for _ in range(3):
        client.dead_letter_job(chain(client)["a"])
        assert work(client) == ""
    change(client, "redrive")
    assert (work(client), warnings) == ("abc", [])


def test_a_child_that_a_user_has_cancelled_is_not_restored(client):
    root = chain(client, "b")["b"]
    child = client.enqueue("q", "a", parent_id=root, keep_done=timedelta(hours=1)).job_id
    client.cancel(child)
    chain(client, "ab")
    assert client.restore_job(child) == "duplicate"
    assert work(client) == "ab"


@pytest.mark.parametrize("way", ["queue", "filter"])
@pytest.mark.parametrize("dead", ["a", "ab"])
def test_a_dead_letter_returns_without_its_parent(client, warnings, way, dead):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    ids = superseded(client, dies=dead[-1])
    for dry_run in (True, False):
        if way == "queue":
            client.redrive_queue("letters", dry_run=dry_run)
        else:
            changes = change(client, "replay", "letters", dry_run=dry_run)
            assert "restored" not in changes.values()
        assert f"job {ids['c']} waited for job {ids['a']}" in warnings.pop()
    assert client.get_job(ids[dead[-1]]).parent_id is None
    assert (work(client), warnings) == (dead, [])


@pytest.mark.parametrize("way", ["redrive", "restore"])
def test_a_dependency_returns(client, warnings, way):
    a = client.enqueue("q", "a", keep_done=timedelta(hours=1)).job_id
    b = client.enqueue("q", "b", depends_on=[a]).job_id
    c = client.enqueue("q", "c", depends_on=[b], external_id="e").job_id
    (client.dead_letter_job if way == "redrive" else client.cancel)(a)
    chain(client)
    assert work(client) == "abc"
    assert client.restore_job(b) == "suspended"
    assert "a restored job is suspended" in warnings.pop()
    if way == "redrive":
        client.redrive([a])
    else:
        client.restore_job(a)
    assert_warned(warnings, f"job {c} waited for job {a}")
    assert work(client) == "ab"


def test_a_tree_whose_member_was_restored_is_not_superseded(client, warnings):
    ids = chain(client)
    client.dead_letter_job(ids["a"])
    assert work(client) == ""
    client.restore_job(ids["b"])
    assert client.enqueue("q", "c", external_id="e").job_id == ids["c"]
    client.redrive([ids["a"]])
    assert "a restored job is suspended" in warnings.pop()
    assert (work(client), warnings) == ("abc", [])


def test_a_tree_stays_superseded_after_an_import(client, server, template):
    superseded(client)
    with server.database(template) as name, Client(server.dsn(name, server.owner)) as target:
        target.import_jobs(client.export_jobs())
        assert len(target.list_jobs(state="cancelled")) == 2
        assert list(change(target, "redrive").values()) == ["parent ended"]


@pytest.mark.parametrize("release", ["0005"])
@pytest.mark.lab
def test_a_tree_that_release_0005_has_superseded_stays_dead(old_database):
    tree = """select enqueue_tree('{"queue": "q", "on_dead": "cancel",
        "options": {"external_id": "e"}, "children": [{"on_dead": "cancel", "children": [{}]}]}')"""
    with psycopg.connect(old_database, autocommit=True) as conn:
        conn.execute("set search_path = pgq_sql")
        for statement in ("select create_queue('q')", tree, "select dead_letter_job(3)", tree):
            conn.execute(statement)
        assert [len(conn.execute("select pop('q')").fetchall()) for _ in range(4)] == [1, 1, 1, 0]
    _install.migrate(old_database)
    with Client(old_database) as client:
        assert client.restore_job(2) == "duplicate"
        assert change(client, "redrive") == {3: "parent ended"}


@pytest.mark.parametrize("is_cancelled", [False, True])
def test_a_producer_does_not_deadlock_with_a_bulk_redrive(client, connect, warnings, is_cancelled):
    ids = chain(client, "ab")
    other = client.enqueue("q", "x").job_id
    for job_id in (ids["a"], other):
        client.dead_letter_job(job_id)
    if is_cancelled:
        assert work(client) == ""
    holder, operator, producer = connect(), connect(), connect()
    producer.execute("set lock_timeout = '5s'")
    with ThreadPoolExecutor() as pool, holder.transaction(force_rollback=True):
        # The redrive stops after it has locked the child, and before it locks the parent.
        client.discard_dead([other], conn=holder)
        redrive = pool.submit(change, client, "redrive", conn=operator)
        wait_for_lock(producer, operator.info.backend_pid)
        client.enqueue("q", "b", external_id="e", conn=producer)
    assert redrive.result() == {ids["a"]: "parent ended", other: "redriven"}
    assert_warned(warnings, f"job {ids['a']} is a descendant of job {ids['b']}")
