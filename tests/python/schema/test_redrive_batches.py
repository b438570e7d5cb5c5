"""A redrive in batches reaches every job that can return, or warns that jobs may be left."""

from datetime import timedelta

import psycopg
import pytest

from pgq_sql import Client
from pgq_sql._db._server_warnings import collected_warnings
from pgq_sql._schema import _install

MAX_ORPHANS = 10_000


@pytest.fixture
def warnings():
    with collected_warnings() as collected:
        yield collected


def dead_job(client, **options):
    job_id = client.enqueue("q", **options).job_id
    client.dead_letter_job(job_id)
    return job_id


def end_parent(client):
    assert len(client.pop("parents")) == 1


def orphan(client):
    """Return a dead job whose parent has finished."""
    client.create_queue("parents", keep_done=timedelta(0))
    child = dead_job(client, parent_id=client.enqueue("parents", on_dead="run").job_id)
    end_parent(client)
    return child


def superseded(client):
    """Return a dead job whose cancelled parent has lost its external id to a finished job."""
    client.create_queue("parents", keep_done=timedelta(0))
    parent = client.enqueue("parents", on_dead="cancel", external_id="e").job_id
    child = dead_job(client, parent_id=parent)
    assert client.enqueue("parents", external_id="e").outcome == "inserted"
    end_parent(client)
    return child


def dead_tree(client):
    """Return a dead parent and its dead child."""
    parent = client.enqueue("q").job_id
    child = client.enqueue("q", parent_id=parent).job_id
    client.dead_letter_job(child)
    client.dead_letter_job(parent)
    return parent, child


def redrive(client, n, **options):
    return [row.job_id for row in client.redrive(queue="q", n=n, **options)]


@pytest.mark.parametrize("n", [1, 2, 3, 2**31 - 1])
@pytest.mark.parametrize("skipped", [orphan, superseded])
def test_each_batch_has_the_oldest_n_jobs_that_can_return(client, warnings, skipped, n):
    staying, returning = [], []
    for kind in "sssrsrrssssssrs":
        if kind == "s":
            staying.append(skipped(client))
        else:
            returning.append(dead_job(client))
    for start in range(0, len(returning), n):
        assert redrive(client, n, dry_run=True) == redrive(client, n) == returning[start:][:n]
    assert (redrive(client, n), warnings) == ([], [])
    assert [job.job_id for job in client.list_jobs(state="dead")] == staying


def test_a_dead_tree_behind_an_orphan_returns_whole(client):
    orphan(client)
    tree = dead_tree(client)
    dead_job(client)
    assert redrive(client, 1) == list(tree)


def test_no_job_is_selected_if_n_is_zero(client, warnings):
    orphan(client)
    dead_job(client)
    assert (redrive(client, 0), warnings) == ([], [])


def test_a_discard_takes_the_jobs_that_a_redrive_skips(client):
    orphan(client)
    later = dead_job(client)
    assert client.discard_dead(queue="q", n=1) == 1
    assert [job.job_id for job in client.list_jobs(state="dead")] == [later]


def test_a_skipped_job_is_not_locked(client, connect):
    skipped, later = orphan(client), dead_job(client)
    first, second = connect(), connect()
    second.execute("set lock_timeout = '5s'")
    with first.transaction():
        assert redrive(client, 1, conn=first) == [later]
        assert client.discard_dead([skipped], conn=second) == 1


@pytest.mark.lab
def test_the_search_is_bounded_and_warns_if_it_gives_up(client, conn, warnings):
    client.create_queue("parents")
    parent = client.enqueue("parents", on_dead="run").job_id
    # One more than the n + MAX_ORPHANS jobs that the search reads.
    client.enqueue_many("q", [None] * (MAX_ORPHANS + 2), parent_id=parent)
    while jobs := client.claim("q", "w", n=2000):
        leases = [job.job_id for job in jobs], [job.token for job in jobs]
        conn.execute("select pgq_sql.dead_letter_many(%s::bigint[], %s::bigint[])", leases)
    end_parent(client)
    later = dead_job(client)

    assert redrive(client, 1) == []
    assert 'queue "q" may have later dead jobs' in warnings.pop()
    assert redrive(client, None, dry_run=True) == [later]
    client.discard_dead(queue="q", n=1)
    assert (redrive(client, 1), warnings) == ([later], [])


def test_a_batch_of_locked_trees_warns(client, connect, warnings):
    parent, _ = dead_tree(client)
    later = dead_job(client)
    other = connect()
    with other.transaction(force_rollback=True):
        client.discard_dead([parent], conn=other)
        assert redrive(client, 1) == []
        assert 'queue "q" may have later dead jobs' in warnings.pop()
        assert (redrive(client, 2), warnings) == ([later], [])
        assert (redrive(client, 2), warnings) == ([], [])


def test_a_batch_of_dead_letters_in_locked_trees_warns(client, connect, warnings):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    dead_tree(client)
    later = dead_job(client)
    _, of_parent, _ = client.list_jobs(queue="letters")
    other = connect()
    with other.transaction(force_rollback=True):
        client.cancel(of_parent.job_id, conn=other)
        assert client.redrive_queue("letters", 1) == []
        assert 'queue "letters" may have later ones' in warnings.pop()
        assert [row.job_id for row in client.redrive_queue("letters", 2)] == [later]
        assert (client.redrive_queue("letters", 2), warnings) == ([], [])


@pytest.mark.parametrize(
    "release", ["0001", *(pytest.param(f"{n:04}", marks=pytest.mark.lab) for n in range(2, 7))]
)
def test_orphans_of_an_earlier_release_are_passed_over(old_database):
    with psycopg.connect(old_database, autocommit=True) as conn:
        conn.execute("""
            set search_path = pgq_sql;
            select create_queue('parents'), create_queue('q');
            select enqueue('parents'), enqueue('q', parent_id => 1), enqueue('q')""")
        conn.execute("select dead_letter(job_id, token) from claim('q', 'w', 2)")
        conn.execute("select ack(job_id, token) from claim('parents', 'w')")
    _install.migrate(old_database)
    with Client(old_database) as client:
        assert redrive(client, 1) == [3]
