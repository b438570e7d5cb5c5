"""A restore undoes a cancel, and a redrive restores the newest request of a dedup key."""

from datetime import timedelta

import psycopg
import pytest

from support.schema.cost import buffers

DAY = timedelta(days=1)


@pytest.fixture(autouse=True)
def history(client):
    client.alter_queue("q", keep_done=DAY)


@pytest.fixture
def sql(database):
    """Return a function that runs a query. Its attribute `warnings` has the warnings' details."""
    with psycopg.connect(database, autocommit=True, options="-c search_path=pgq_sql") as conn:

        def run(query, *values):
            return conn.execute(query, values or None).fetchone()[0]

        run.warnings = []
        conn.add_notice_handler(lambda notice: run.warnings.append(notice.message_detail))
        yield run


def run_all(client):
    """Ack jobs until none can run, and return their ids in that order."""
    order, idle = [], 0
    while idle < 3:
        claimed = client.claim("q", "w", n=10)
        idle = 0 if claimed else idle + 1
        for job in claimed:
            client.ack(job.job_id, job.token)
            order.append(job.job_id)
    return order


def state(client, job_id):
    return client.get_job(job_id).state


@pytest.mark.parametrize("on_dead", [None, "run", "hold", "cancel"])
def test_a_restored_job_waits_for_its_dependency(client, on_dead):
    client.enqueue("q", delay=DAY)
    client.enqueue("q", depends_on=[1], on_dead=on_dead)
    client.cancel(2)
    assert client.restore_job(2) == "restored"
    assert run_all(client) == []
    client.promote(1)
    assert run_all(client) == [1, 2]


def test_a_dependency_that_is_done_meanwhile_is_met(client):
    client.enqueue("q")
    client.enqueue("q", depends_on=[1])
    client.cancel(2)
    assert run_all(client) == [1]
    assert client.restore_job(2) == "restored"
    assert run_all(client) == [2]


def test_a_dependency_that_dies_meanwhile_holds_the_job(client, sql):
    client.enqueue("q")
    client.enqueue("q", depends_on=[1])
    client.cancel(2)
    client.dead_letter_job(1, "broken")
    assert sql("select restore_job(2)") == "suspended"
    assert sql.warnings == ["job 2: job 1 died: broken"]
    client.redrive([1])
    assert run_all(client) == [1, 2]


@pytest.mark.parametrize("on_dead", ["run", "hold", "cancel"])
def test_a_tree_returns_with_its_results(client, on_dead):
    client.enqueue("q", on_dead=on_dead)
    client.enqueue("q", parent_id=1)
    (first,) = client.claim("q", "w")
    client.ack(first.job_id, first.token, result="kept")
    client.enqueue("q", parent_id=1)
    client.enqueue("q", parent_id=3)
    client.enqueue("q", parent_id=1, depends_on=[3])
    client.enqueue("q", depends_on=[1])
    client.cancel_tree(1)
    assert run_all(client) == []
    predicted = client.change_jobs("restore", {"ids": [1]}, dry_run=True)
    assert [job.job_id for job in predicted] == [1, 3, 4, 5, 6]
    assert client.restore_job(1) == "restored"
    assert [each.result for each in client.child_results(1) if each.outcome] == ["kept"]
    assert run_all(client) == [4, 3, 5, 1, 6]


def test_a_child_of_an_earlier_cancel_stays_cancelled(client):
    client.enqueue("q", on_dead="run")
    client.enqueue("q", parent_id=1)
    client.enqueue("q", parent_id=1)
    client.cancel(2)
    client.cancel_tree(1)
    assert client.restore_job(1) == "restored"
    assert run_all(client) == [3, 1]


def test_a_dead_child_is_redriven_only_after_its_parent_is_restored(client):
    client.enqueue("q", on_dead="hold")
    client.enqueue("q", parent_id=1)
    client.dead_letter_job(2)
    client.cancel(1)
    assert client.redrive(queue="q") == []
    assert client.restore_job(1) == "suspended"
    client.redrive([2])
    assert run_all(client) == [2, 1]


@pytest.mark.parametrize("depth", [1, 2])
def test_a_descendant_that_cannot_return_suspends_the_job(client, sql, depth):
    client.enqueue("q")
    for parent in range(1, depth):
        client.enqueue("q", parent_id=parent)
    leaf = client.enqueue("q", parent_id=depth, dedup_key="k").job_id
    sibling = client.enqueue("q", parent_id=depth).job_id
    client.cancel_tree(1)
    holder = client.enqueue("q", dedup_key="k").job_id
    assert sql("select restore_job(1)") == "suspended"
    assert state(client, 1) == "suspended"
    (warning,) = sql.warnings
    assert f"job {leaf} was cancelled with its parent, and another job has its dedup key" in warning
    assert "dedup key" in client.explain_job(depth)[0].detail
    assert run_all(client) == [holder, sibling]
    assert client.restore_job(leaf) == "restored"
    assert run_all(client) == list(range(leaf, 0, -1))


def test_resume_runs_a_parent_without_a_child_that_left_no_history(client, sql):
    client.enqueue_tree({"queue": "q", "children": [{"keep_done": timedelta(0)}, {}]})
    client.cancel_tree(1)
    assert sql("select restore_job(1)") == "suspended"
    assert "is not in history" in sql.warnings[0]
    assert client.resume(1) == "resumed"
    assert run_all(client) == [3, 1]


@pytest.mark.lab
def test_maintenance_restores_the_rest_of_a_large_tree(client, sql):
    client.enqueue("q")
    client.enqueue_many("q", [{}] * 1050, parent_id=1)
    client.cancel_tree(1)
    assert client.restore_job(1) == "restored"
    assert sql("select count(*) from jobs") < 1051
    assert state(client, 1) == "suspended"
    for _ in range(5):
        client.sweep()
    assert sql("select count(*) from jobs") == 1051
    assert state(client, 1) == "waiting"


@pytest.mark.fresh
def test_the_cost_of_a_restored_child_does_not_depend_on_its_siblings(client, conn):
    def cost_per_child(n):
        root = client.enqueue("q").job_id
        client.enqueue_many("q", [{}] * n, parent_id=root)
        client.cancel_tree(root)
        return buffers(conn, f"select pgq_sql.restore_job({root})") / n

    # The first tree grows the indexes to two levels, so both measurements have the same depth.
    _, few, many = map(cost_per_child, (400, 50, 400))
    assert many < 1.3 * few


def test_an_imported_job_does_not_run_without_a_dependency_that_was_not_exported(client, sql):
    client.create_queue("other")
    client.enqueue("other")
    client.enqueue("q", depends_on=[1])
    client.cancel(2)
    lines = sql("select array(select export_jobs('{q}'))")
    client.discard_done(2)
    sql("select count(*) from import_jobs(%s)", lines)
    assert sql("select restore_job(job_id) from done_jobs") == "suspended"
    assert run_all(client) == []


@pytest.mark.parametrize("on_dead", ["cancel", "hold"])
def test_a_failed_dependency_is_no_failed_attempt(client, on_dead):
    client.enqueue("q")
    client.enqueue("q", depends_on=[1], on_dead=on_dead)
    client.dead_letter_job(1)
    assert run_all(client) == []
    assert client.get_job_errors(2) != []
    client.redrive([1])
    assert client.get_job_errors(2) == []


@pytest.fixture
def versions(client):
    """The roots 1 and 3 have one key, and are cancelled because their children 2 and 4 died."""
    for child in (2, 4):
        tree = {"queue": "q", "dedup_key": "k", "dedup_mode": "replace", "children": [{}]}
        client.enqueue_tree(tree)
        client.dead_letter_job(child)
        assert run_all(client) == []


@pytest.mark.parametrize("batches", [[[2, 4]], [[2], [4]], [[4], [2]]])
def test_the_newer_request_wins(client, versions, batches):
    for batch in batches:
        client.redrive(batch)
    assert sorted(run_all(client)) == [2, 3, 4]
    assert state(client, 1) == "cancelled"


def test_the_action_reports_the_older_request_as_the_duplicate(client, versions):
    outcomes = {job.job_id: job.outcome for job in client.change_jobs("redrive", {"queue": "q"})}
    assert outcomes == {1: "duplicate", 2: "redriven", 3: "restored", 4: "redriven"}


def test_the_newer_request_follows_a_running_older_one(client, versions):
    client.redrive([2])
    (child,) = client.claim("q", "w")
    client.ack(child.job_id, child.token)
    (older,) = client.claim("q", "w")
    client.redrive([4])
    assert run_all(client) == [4]
    assert client.ack(older.job_id, older.token) == "acked"
    client.sweep()
    assert run_all(client) == [3]


def test_a_locked_older_request_is_left_to_a_sweep(client, versions, connect, sql):
    client.redrive([2])
    sql("select set_config('statement_timeout', '5 s', false)")
    with connect(autocommit=False) as holder:
        holder.execute("select from pgq_sql.job where id = 1 for no key update")
        assert sql("select outcome from redrive('{4}') where job_id = 4") == "redriven"
        assert (state(client, 1), state(client, 3)) == ("waiting", "cancelled")
    client.sweep()
    assert (state(client, 1), state(client, 3)) == ("cancelled", "waiting")


def test_a_debounced_request_with_a_new_child_keeps_its_key(client):
    for dependency in (1, 3):
        client.enqueue("q")
        client.enqueue("q", depends_on=[dependency], dedup_key="k")
        client.dead_letter_job(dependency)
        assert run_all(client) == []
    client.redrive([1])
    assert client.enqueue("q", dedup_key="k", dedup_mode="debounce", dedup_for=DAY).job_id == 2
    client.enqueue("q", parent_id=2)
    client.redrive([3])
    assert state(client, 4) == "cancelled"
    assert state(client, 2) != "cancelled"


@pytest.mark.parametrize("options", [None, {}, {"dedup_mode": "debounce", "dedup_for": DAY}])
def test_an_older_dependent_yields_its_key_unless_it_was_replaced(client, options):
    for dependency in (1, 3):
        client.enqueue("q")
        client.enqueue("q", depends_on=[dependency], dedup_key="k")
        client.dead_letter_job(dependency)
        assert run_all(client) == []
    client.redrive([1])
    if options is not None:
        options = {"dedup_mode": "replace"} | options
        assert client.enqueue("q", "third", depends_on=[1], dedup_key="k", **options).job_id == 2
    client.redrive([3])
    loser, winner = (2, 4) if options is None else (4, 2)
    assert (state(client, loser), state(client, winner)) == ("cancelled", "waiting")


@pytest.mark.parametrize(("suspended", "before", "after"), [(1, [2, 3], [1]), (2, [3], [2, 1])])
def test_a_restore_keeps_a_suspension(client, sql, suspended, before, after):
    client.enqueue("q")
    for _ in range(2):
        client.enqueue("q", parent_id=1)
    client.suspend(suspended)
    client.cancel(1, cascade=True)
    assert sql("select restore_job(1)") == ("suspended" if suspended == 1 else "restored")
    assert run_all(client) == before
    assert state(client, suspended) == "suspended"
    client.resume(suspended)
    assert run_all(client) == after


def test_a_parent_that_is_resumed_after_its_restore_waits_for_its_children(client):
    client.enqueue("q")
    client.enqueue("q", parent_id=1, delay=DAY)
    client.suspend(1)
    client.cancel(1, cascade=True)
    client.restore_job(1)
    client.resume(1)
    assert run_all(client) == []


def test_restoring_a_child_names_its_cancelled_parent(client, sql):
    client.enqueue("q")
    client.enqueue("q", parent_id=1)
    client.cancel(1, cascade=True)
    with pytest.raises(psycopg.Error, match="Restore job 1 first"):
        sql("select restore_job(2)")
