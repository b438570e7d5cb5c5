"""With default settings, a failure stops a pipeline, and nothing is lost until someone acts."""

from datetime import timedelta

import pytest

from support.pages import set_clock
from support.postgres.sql import scalar
from support.schema.injection import divide, inject

CHAIN = {
    "queue": "q",
    "payload": "c",
    "children": [{"payload": "b", "children": [{"payload": "a"}]}],
}


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


@pytest.fixture(autouse=True)
def queues(client, conn):
    conn.execute("set search_path = pgq_sql")
    client.alter_queue("q", keep_done=timedelta(0))
    client.create_queue("letters", keep_done=timedelta(0))


def work(client, fails=""):
    """Run every job that can run, and return the payloads in order."""
    ran = ""
    for _ in range(6):
        for job in client.claim("q", "w", 10):
            ran += job.payload
            (client.dead_letter if job.payload in fails else client.ack)(job.job_id, job.token)
    return ran


def stored_after(conn, days):
    set_clock(conn, "clock_timestamp()", days * 86400)
    for _ in range(2):
        conn.execute("select sweep()")
    query = (
        "select string_agg(payload #>> '{}', '' order by payload) from all_jobs where queue = 'q'"
    )
    return scalar(conn, query) or ""


def tree(client):
    client.enqueue_tree(CHAIN)


def added_children(client):
    parent = None
    for name in "cba":
        parent = client.enqueue("q", name, parent_id=parent).job_id


def dependencies(client):
    before = None
    for name in "abc":
        before = [client.enqueue("q", name, depends_on=before).job_id]


every_form = pytest.mark.parametrize("build", [tree, added_children, dependencies])
REDRIVES = {
    "ids": lambda client: client.redrive([job.job_id for job in client.list_jobs(state="dead")]),
    "queue": lambda client: client.redrive(queue="q"),
    "filter": lambda client: client.change_jobs("redrive", {"queue": "q"}),
    "letters": lambda client: client.redrive_queue("letters"),
    "letters by filter": lambda client: client.change_jobs("replay", {"queue": "letters"}),
}


@every_form
@pytest.mark.parametrize("way", REDRIVES)
def test_every_redrive_resumes_a_pipeline_after_a_year(client, conn, build, way):
    if "letters" in way:
        client.alter_queue("q", dead_letter_queue="letters")
    build(client)
    assert work(client, fails="a") == "a"
    assert stored_after(conn, 365).endswith("bc")
    REDRIVES[way](client)
    assert work(client, fails="b") == "ab"
    REDRIVES[way](client)
    assert work(client) == "bc"
    assert scalar(conn, "select count(*) from link") == 0


@every_form
@pytest.mark.parametrize("end", ["discard", "keep_dead", "ack the letter", "purge the letter"])
def test_cancelled_jobs_are_deleted_with_their_cause(client, conn, build, end):
    if "letter" in end:
        client.alter_queue("q", dead_letter_queue="letters")
    build(client)
    work(client, fails="a")
    assert stored_after(conn, 20).endswith("bc")
    if end == "discard":
        client.discard_dead(queue="q")
    elif end == "keep_dead":
        client.alter_queue("q", keep_dead=timedelta(days=1))
    elif end == "ack the letter":
        client.pop("letters")
    else:
        client.purge_queue("letters")
    conn.execute("select sweep_queue('q')")
    assert scalar(conn, "select count(*) from done_job") == 0
    assert scalar(conn, "select count(*) from link") == 0


def test_a_cancelled_job_stays_for_its_last_cause_and_its_keep_done(client, conn):
    a, b = (client.enqueue("q", name).job_id for name in "ab")
    client.enqueue("q", "c", depends_on=[a, b])
    client.enqueue("q", "d", depends_on=[a], keep_done=timedelta(days=3))
    work(client, fails="ab")
    client.discard_dead([a])
    assert (stored_after(conn, 2), stored_after(conn, 30)) == ("bcd", "bc")
    client.discard_dead([b])
    assert stored_after(conn, 30) == ""


@pytest.mark.parametrize("keep_done", [timedelta(0), timedelta(days=2)])
def test_a_tree_can_be_enqueued_again_after_its_dead_job_is_discarded(client, keep_done):
    client.alter_queue("q", keep_done=keep_done)
    middle = {"payload": "m", "children": [{"payload": "a"}, {"payload": "b"}]}
    root = {"queue": "q", "payload": "p", "options": {"external_id": "p"}, "children": [middle]}
    client.enqueue_tree(root)
    assert work(client, fails="b") == "ab"
    client.discard_dead(queue="q")
    client.enqueue_tree(root)
    assert work(client) == "abmp"


def test_only_the_last_redrive_restores_a_job(client, conn):
    a, b = (client.enqueue("q", name).job_id for name in "ab")
    c = client.enqueue("q", "c", depends_on=[a, b]).job_id
    client.enqueue("q", "d", depends_on=[c])
    work(client, fails="ab")
    query = (
        "select count(*) from change_jobs('redrive', jsonb_build_object('ids', %s::int[]),"
        " dry_run => true) where outcome = 'restored'"
    )
    assert scalar(conn, query, [a]) == 0
    client.redrive([a])
    assert (work(client), client.get_job(c).state) == ("a", "cancelled")
    assert scalar(conn, query, [b]) == 2
    client.redrive([b])
    assert work(client) == "bcd"


def test_a_parent_with_a_cancelled_child_does_not_hold_its_key_after_a_redrive(client, conn):
    children = [{"payload": "a"}, {"payload": "b"}]
    client.enqueue_tree({"queue": "q", "payload": "p", "dedup_key": "k", "children": children})
    client.cancel(3)
    assert work(client, fails="a") == "a"
    client.redrive(queue="q")
    client.enqueue("q", "n", dedup_key="k")
    assert sorted(work(client)) == ["a", "n"]
    assert (stored_after(conn, 13), stored_after(conn, 15)) == ("p", "")


def test_the_dependents_of_a_job_that_a_caller_has_cancelled_stay_for_14_days(client, conn):
    dependencies(client)
    client.cancel(1)
    assert work(client) == ""
    assert (stored_after(conn, 13), stored_after(conn, 15)) == ("bc", "")


def test_a_job_that_cannot_return_is_reported_and_stays_for_14_days(client, conn):
    a = client.enqueue("q", "a").job_id
    b = client.enqueue("q", "b", depends_on=[a], dedup_key="k").job_id
    client.enqueue("q", "c", depends_on=[b])
    work(client, fails="a")
    client.enqueue("q", "n", dedup_key="k")
    warned = []
    conn.add_notice_handler(lambda notice: warned.append(notice.message_detail))
    client.redrive([a], conn=conn)
    assert (warned, work(client)) == ([f"job {b}: duplicate"], "na")
    assert (stored_after(conn, 13), stored_after(conn, 15)) == ("bc", "")


def cancel_dependents(client, conn, dependents):
    """Return a dead job that has this many cancelled dependents."""
    first = client.enqueue("q", "a").job_id
    client.enqueue_many("q", ["b"] * dependents, depends_on=[first])
    client.dead_letter_job(first)
    while scalar(conn, "select count(*) from done_job") < dependents:
        assert client.claim("q", "w", 1000) == []
    return first


@pytest.mark.parametrize(
    ("finish", "divisor"), [("redrive", 10), ("discard_dead", 1)], ids=["redrive", "discard_dead"]
)
def test_maintenance_handles_the_dependents_beyond_one_batch(client, conn, finish, divisor):
    def cancelled():
        return scalar(conn, "select count(*) from done_job")

    if divisor > 1:
        inject(conn, divide("_unpark_batch", divisor))
    dependents = 1150 // divisor
    getattr(client, finish)([cancel_dependents(client, conn, dependents)])
    assert cancelled() == 150 // divisor - 1
    conn.execute("select sweep_queue('q')")
    assert cancelled() == 50 // divisor - 1
    if finish == "redrive":  # The others return although their dependency has ended by then.
        assert len(client.pop("q")) == 1
    conn.execute("select sweep_queue('q')")
    assert cancelled() == 0
    assert scalar(conn, "select count(*) from jobs") == (dependents if finish == "redrive" else 0)


def test_a_purge_does_not_read_all_the_dependents_of_a_dead_job(client, conn):
    def count(table):
        return scalar(conn, f"select count(*) from {table}")

    inject(conn, divide("_unpark_batch", 10))
    cancel_dependents(client, conn, 115)
    client.alter_queue("q", keep_dead=timedelta(days=1))
    set_clock(conn, "clock_timestamp()", 2 * 86400)
    conn.execute("select sweep_queue('q')")
    assert (count("dead_job"), count("passed_over")) == (0, 1)
    for _ in range(12):
        conn.execute("select sweep_queue('q')")
    assert (count("done_job"), count("passed_over"), count("link")) == (0, 0, 0)


@pytest.mark.parametrize("holder", ["history", "dedup key"])
def test_maintenance_restores_a_job_once_it_is_not_locked(client, conn, connect, holder):
    a = client.enqueue("q", "a").job_id
    client.enqueue("q", "b", depends_on=[a], dedup_key="k")
    work(client, fails="a")
    other = connect()
    with other.transaction(force_rollback=True):
        other.execute("select from pgq_sql.done_job for update")
        client.redrive([a])
    with other.transaction(force_rollback=True):
        if holder == "history":
            other.execute("select from pgq_sql.done_job for update")
        else:
            client.enqueue("q", dedup_key="k", conn=other)
        conn.execute("select sweep()")
        assert client.get_job(a + 1).state == "cancelled"
    conn.execute("select sweep()")
    assert work(client) == "ab"


def test_a_claim_does_not_cancel_a_job_whose_dependency_is_being_redriven(client, conn, connect):
    dependencies(client)
    client.dead_letter_job(1)
    other = connect()
    with other.transaction():
        with conn.transaction():  # The lock keeps the redrive from parking the dependent.
            conn.execute("select from job where id = 2 for update")
            client.redrive([1], conn=other)
        assert work(client) == ""
    assert work(client) == "abc"


def test_concurrent_redrives_of_two_dependencies_restore_their_dependent(client, conn, connect):
    a, b = (client.enqueue("q", name).job_id for name in "ab")
    client.enqueue("q", "c", depends_on=[a, b])
    work(client, fails="ab")
    other = connect()
    with other.transaction():
        with conn.transaction():  # The lock makes the first redrive defer the dependent.
            conn.execute("select from done_job for update")
            client.redrive([a], conn=other)
        client.redrive([b])
    conn.execute("select sweep()")
    assert sorted(work(client)) == ["a", "b", "c"]


def test_a_sweep_deletes_a_job_that_was_cancelled_during_the_discard(client, conn, connect):
    dependencies(client)
    client.dead_letter_job(1)
    other = connect()
    with other.transaction():
        client.discard_dead([1], conn=other)
        assert work(client) == ""
    assert stored_after(conn, 0) == ""


def test_a_restore_by_hand_does_not_hide_later_jobs_from_the_redrive(client, conn):
    dependencies(client)
    work(client, fails="a")
    assert client.restore_job(2) == "suspended"
    client.redrive([1])
    conn.execute("select sweep_queue('q')")
    assert work(client) == "abc"


def test_an_import_keeps_a_failed_pipeline(client, conn):
    tree(client)
    work(client, fails="a")
    lines = scalar(conn, "select array(select export_jobs(array['q']))")
    client.discard_dead(queue="q")
    conn.execute("select import_jobs(%s)", [lines])
    assert stored_after(conn, 100) == "abc"
    client.redrive(queue="q")
    assert work(client, fails="b") == "ab"


def test_expired_jobs_and_their_trees_are_deleted_after_14_days(client, conn):
    client.enqueue_tree(CHAIN | {"expires_in": timedelta(hours=1)})
    expiring = {"expires_in": timedelta(hours=1)}
    client.enqueue("q", "k", keep_dead=timedelta.max, **expiring)
    redriven = client.enqueue("q", "r", **expiring).job_id
    client.dead_letter_job(client.enqueue("q", "f").job_id)
    assert stored_after(conn, 1) == "abcfkr"
    client.redrive([redriven])
    client.dead_letter_job(redriven)
    assert (stored_after(conn, 14), stored_after(conn, 16)) == ("abcfkr", "fkr")


def test_a_finite_keep_dead_applies_to_expired_jobs(client, conn):
    client.alter_queue("q", keep_dead=timedelta(days=30))
    client.enqueue("q", "a", expires_in=timedelta(hours=1))
    assert [stored_after(conn, days) for days in (1, 20, 32)] == ["a", "a", ""]


@pytest.mark.parametrize("declared", [False, True])
def test_a_parent_runs_after_the_failure_of_a_child_that_its_handler_has_added(client, declared):
    children = [{"payload": "a"}] if declared else []
    client.enqueue_tree({"queue": "q", "payload": "p", "children": children})
    assert len(client.pop("q", len(children))) == len(children)
    (parent,) = client.claim("q", "w")
    client.enqueue("q", "b", parent_id=parent.job_id)
    assert client.wait_for_children(parent.job_id, parent.token).outcome == "waiting"
    assert work(client, fails="b") == "bp"


def test_a_parent_with_declared_children_has_no_own_on_dead(client):
    tree(client)
    assert "on_dead" not in client.get_job_options(1)


@pytest.mark.parametrize("speeds", ["ss", "fs", "sf", "fsf"])
@pytest.mark.parametrize("replayed_wait", [False, True])
def test_a_parent_runs_again_however_fast_its_children_are(client, speeds, replayed_wait):
    client.enqueue("q", "p")
    for speed in speeds:
        (parent,) = client.claim("q", "w")
        lease = parent.job_id, parent.token
        client.wait_for_children(*lease)
        client.enqueue("letters", parent_id=parent.job_id)
        if speed == "f":
            client.pop("letters")
        if replayed_wait:
            client.wait_for_children(*lease)
        client.ack(*lease)
        client.pop("letters")
    assert work(client) == "p"


def test_a_parent_that_polls_new_children_in_every_run_ends(client, conn):
    client.enqueue("q", "p")
    for _ in range(2):
        (parent,) = client.claim("q", "w")
        client.enqueue("letters", parent_id=parent.job_id)
        client.pop("letters")
        client.ack(parent.job_id, parent.token)
    assert stored_after(conn, 2) == ""
    assert scalar(conn, "select count(*) from job_step") == 0


def test_a_new_dependent_does_not_make_a_parent_run_again(client):
    client.enqueue_tree({"queue": "q", "payload": "p", "children": [{}]})
    client.pop("q")
    (parent,) = client.claim("q", "w")
    client.enqueue("q", "d", depends_on=[parent.job_id])
    client.ack(parent.job_id, parent.token)
    assert work(client) == "d"
