"""The guarantees hold in a session whose session_replication_role disables ordinary triggers."""

import psycopg
import pytest

from support.postgres.sql import scalar


@pytest.fixture
def loader(admin, client):
    client.create_queue("side")
    admin.execute("set search_path = pgq_sql; set session_replication_role = replica")
    return admin


def run(client, queue):
    """Claim and ack the ready jobs, and return their payloads."""
    jobs = client.claim(queue, "w", 10)
    for job in jobs:
        assert client.ack(job.job_id, job.token) == "acked"
    return [job.payload for job in jobs]


ADD_CHILD = [
    "select enqueue('side', '1', parent_id => %s)",
    "select enqueue_many('side', '{1}', parent_id => %s)",
    """select enqueue_tree(
        '{"queue": "side", "payload": 1}' || jsonb_build_object('parent_id', %s))""",
]


@pytest.mark.parametrize("add_child", ADD_CHILD)
@pytest.mark.parametrize("running", [False, True])
def test_parent_runs_after_its_child(client, loader, add_child, running):
    parent = client.enqueue("q", "parent").job_id
    jobs = client.claim("q", "w") if running else []
    loader.execute(add_child, [parent])
    for job in jobs:
        client.ack(job.job_id, job.token)
    assert [run(client, queue) for queue in ("q", "side", "q")] == [[], [1], ["parent"]]


def test_tree_in_a_savepoint_runs_from_its_leaves(client, loader):
    tree = '{"queue": "q", "payload": 1, "children": [{"payload": 2, "children": [{}]}]}'
    with loader.transaction(), loader.transaction():
        loader.execute("select enqueue_tree(%s)", [tree])
    assert [run(client, "q") for _ in range(3)] == [[{}], [2], [1]]


def test_dependent_runs_after_its_dependency(client, loader):
    first = client.enqueue("q", "first").job_id
    loader.execute("select enqueue('side', '1', depends_on => array[%s::bigint])", [first])
    assert [run(client, queue) for queue in ("side", "q", "side")] == [[], ["first"], [1]]


def test_parent_waits_for_a_redriven_child(client, loader):
    parent = client.enqueue("q", "parent").job_id
    child = client.enqueue("side", 1, parent_id=parent).job_id
    client.dead_letter_job(child)
    loader.execute("select redrive(array[%s::bigint])", [child])
    assert [run(client, queue) for queue in ("q", "side", "q")] == [[], [1], ["parent"]]


def test_last_replacement_by_a_trigger_applies(client, loader):
    loader.execute("""
        create temp table item (n int);
        create function pg_temp.changed() returns trigger language plpgsql as $$ begin
          perform enqueue('q', to_jsonb(new.n), dedup_key => 'k', dedup_mode => 'replace');
          return null;
        end $$;
        create trigger changed after insert on item for each row execute function pg_temp.changed();
        alter table item enable always trigger changed;
        insert into item select generate_series(1, 110)""")
    assert run(client, "q") == [110]
    assert scalar(loader, "select count(*) from replacement") == 0


def test_truncated_import_cannot_commit(client, loader):
    lines = list(client.export_jobs(["q"]))
    with pytest.raises(psycopg.errors.InvalidParameterValue, match="truncated"):
        loader.execute("select import_jobs(%s)", [lines[:-1]])


def test_schedule_functions_need_no_trigger(loader):
    loader.execute("select schedule('s', 'q', '@daily'), pause_schedule('s')")
    assert scalar(loader, "select next_run_at from schedules") is None
    loader.execute("select resume_schedule('s')")
    assert scalar(loader, "select next_run_at from schedules") is not None


def test_every_trigger_and_deferred_or_foreign_key_has_a_test_above(loader):
    query = """
        select array_agg(t.tgname::text order by t.tgname)
        from pg_trigger t join pg_class c on c.oid = t.tgrelid
        where c.relnamespace = 'pgq_sql'::regnamespace"""
    assert scalar(loader, query) == [
        "import_committed",
        "link_committed",
        "replacement_committed",
        "schedule_edited",
    ]
