"""Jobs whose dependency has died: they absorb no new work, and can be resumed."""

from datetime import timedelta
from itertools import permutations

import pytest

from pgq_sql import InvalidArgument

DIAMOND = {"a": "", "b": "a", "c": "a", "d": "bc"}


def pipeline(client, graph=DIAMOND, **last):
    """Enqueue a job for each name, which depends on the named ones. `last` is for the last job."""
    ids = {}
    for name, before in graph.items():
        options = last if name == list(graph)[-1] else {}
        depends_on = [ids[one] for one in before] or None
        ids[name] = client.enqueue("q", name, depends_on=depends_on, **options).job_id
    return ids


def chain_of_children(client):
    d = client.enqueue("q", "d").job_id
    b = client.enqueue("q", "b", parent_id=d).job_id
    return {"d": d, "b": b, "a": client.enqueue("q", "a", parent_id=b).job_id}


def work(client):
    """Ack every job that can run, and return the payloads in order."""
    ran = ""
    for _ in range(6):
        for job in client.claim("q", "w", 10):
            client.ack(job.job_id, job.token)
            ran += job.payload
    return ran


def fail(client, ids):
    client.dead_letter_job(ids["a"])
    assert work(client) == ""
    assert {client.get_job(ids[name]).state for name in ids if name != "a"} == {"cancelled"}


def resume(client, job_id, action="redrive", **options):
    changes = client.change_jobs(action, {"ids": [job_id]}, **options)
    return {one.job_id: one.outcome for one in changes}


@pytest.mark.parametrize("letters", [False, True])
def test_one_call_resumes_a_pipeline(client, letters):
    if letters:
        client.create_queue("letters")
        client.alter_queue("q", dead_letter_queue="letters")
    ids = pipeline(client)
    client.dead_letter_job(ids["a"])
    assert work(client) == ""
    start, action = (ids["d"] + 1, "replay") if letters else (ids["a"], "redrive")
    expected = {ids[name]: "restored" for name in "bcd"}
    expected[start] = "replayed" if letters else "redriven"
    assert resume(client, start, action, dry_run=True) == expected
    assert work(client) == ""
    assert resume(client, start, action) == expected
    assert work(client) == "abcd"


def test_one_call_resumes_a_chain_of_children(client):
    ids = chain_of_children(client)
    fail(client, ids)
    assert sorted(resume(client, ids["a"]).values()) == ["redriven", "restored", "restored"]
    assert work(client) == "abd"


@pytest.mark.parametrize("pause", [False, True])
@pytest.mark.parametrize("build", [pipeline, chain_of_children])
def test_the_calls_can_be_made_by_hand_in_any_order(client, build, pause):
    for order in permutations("abcd" if build is pipeline else "abd"):
        ids = build(client)
        fail(client, ids)
        ran = ""
        for name in order:
            if name == "a":
                client.redrive([ids["a"]])
            else:
                client.restore_job(ids[name])
            if pause:
                client.sweep()
                ran += work(client)
        ran += work(client)
        assert ran in (("abcd", "acbd") if build is pipeline else ("abd",)), order


def test_a_dependent_of_two_dead_jobs_waits_for_both_redrives(client):
    ids = pipeline(client, {"a": "", "b": "", "c": "ab", "d": "c"})
    client.dead_letter_job(ids["b"])
    client.dead_letter_job(ids["a"])
    assert work(client) == ""
    resume(client, ids["a"])
    assert work(client) == "a"
    resume(client, ids["b"])
    assert work(client) == "bcd"


def test_a_job_that_a_user_has_cancelled_is_not_restored(client):
    client.alter_queue("q", keep_done=timedelta(hours=1))
    ids = pipeline(client, {"a": "", "b": "a", "c": "a"})
    client.cancel(ids["b"])
    fail(client, ids)
    assert resume(client, ids["a"]) == {ids["a"]: "redriven", ids["c"]: "restored"}
    assert work(client) == "ac"


def test_dependents_that_cannot_return_are_reported(client):
    client.create_queue("other")
    a = client.enqueue("q", "a").job_id
    b = client.enqueue("q", "b", depends_on=[a], dedup_key="k").job_id
    c = client.enqueue("q", "c", depends_on=[b]).job_id
    d = client.enqueue("other", "d", depends_on=[a]).job_id
    client.dead_letter_job(a)
    assert (work(client), client.claim("other", "w")) == ("", [])
    client.drop_queue("other", force=True)
    client.enqueue("q", "n", dedup_key="k")
    expected = {a: "redriven", b: "duplicate", c: "skipped", d: "queue dropped"}
    assert resume(client, a) == expected
    assert work(client) == "na"


@pytest.mark.parametrize("with_parent", [False, True])
def test_a_dependent_whose_parent_is_dead_returns_only_with_it(client, with_parent):
    a, p = (client.enqueue("q", name, on_dead="run").job_id for name in "ap")
    c = client.enqueue("q", "c", parent_id=p, depends_on=[a]).job_id
    client.dead_letter_job(a)
    (parent,) = [job for _ in range(3) for job in client.claim("q", "w")]
    client.dead_letter(p, parent.token)
    selection = {"ids": [a, p] if with_parent else [a]}
    for dry_run in (True, False):
        changes = client.change_jobs("redrive", selection, dry_run=dry_run)
        assert changes[-1].job_id == c
        assert changes[-1].outcome == ("restored" if with_parent else "parent ended")
    assert work(client) == ("acp" if with_parent else "a")


def test_cascade_needs_an_action_that_has_it(client):
    with pytest.raises(InvalidArgument, match="cascade requires"):
        resume(client, 1, "discard", cascade=True)


KEYS = pytest.mark.parametrize("key", ["dedup_key", "external_id"])


@KEYS
@pytest.mark.parametrize("graph", [{"a": "", "d": "a"}, DIAMOND], ids=["direct", "indirect"])
def test_a_job_that_will_be_cancelled_absorbs_no_new_work(client, graph, key):
    first = pipeline(client, graph, **{key: "k"})
    client.dead_letter_job(first["a"])
    assert pipeline(client, graph, **{key: "k"})["d"] != first["d"]
    assert work(client) == "".join(graph)


@KEYS
@pytest.mark.parametrize("why", ["live dependency", "run", "hold", "restored", "suspended"])
def test_a_job_that_may_still_run_keeps_its_key(client, key, why):
    graph = {"a": "", "b": "", "d": "ab" if why == "live dependency" else "a"}
    on_dead = why if why in ("run", "hold") else None
    ids = pipeline(client, graph, on_dead=on_dead, **{key: "k"})
    client.dead_letter_job(ids["a"])
    if why == "restored":
        work(client)
        client.restore_job(ids["d"])
    elif why == "suspended":
        client.suspend(ids["d"])
    assert client.enqueue("q", **{key: "k"}).job_id == ids["d"]


@pytest.mark.parametrize("first_id", [2, 10**15])
def test_sweeps_reach_links_behind_many_waiting_jobs(client, conn, first_id):
    def fan_out(queue, n):
        head = client.enqueue(queue).job_id
        client.enqueue_many(queue, [0] * n, depends_on=[head])
        return head

    def links():
        return conn.execute("select count(*) from pgq_sql.link").fetchone()[0]

    client.create_queue("later")
    fan_out("later", 1)  # The ids have a gap after this job.
    conn.execute(
        "select setval(pg_get_serial_sequence('pgq_sql.job', 'id'), %s), setseed(0)", [first_id]
    )
    fan_out("later", 60)
    client.dead_letter_job(fan_out("q", 30))
    work(client)
    conn.execute("delete from pgq_sql.done_job where true")
    assert links() == 91
    for _ in range(100):
        conn.execute("select pgq_sql._repair_job_links('{}', 40)")
    assert links() == 61


@KEYS
@pytest.mark.parametrize("batch", [False, True])
def test_a_producer_is_warned_if_a_job_with_a_failed_dependency_absorbs_its_work(
    client, conn, key, batch
):
    ids = pipeline(client, {"a": "", "b": "", "d": "ab"}, **{key: "k"})
    warned = []
    conn.add_notice_handler(lambda notice: warned.append(notice.message_detail))

    def again():
        options = {"depends_on": [ids["b"]], "conn": conn}
        if batch:
            options |= {"dedup_keys": ["k"]} if key == "dedup_key" else {"items": [{key: "k"}]}
            return client.enqueue_many("q", [1], **options)[0].outcome
        return client.enqueue("q", **{key: "k"}, **options).outcome

    assert (again(), warned) == ("existing", [])
    client.dead_letter_job(ids["a"])
    assert (again(), warned) == ("existing", [f"job {ids['d']} waits for job {ids['a']}"])


def test_a_repeated_pipeline_does_not_depend_on_a_dead_letter(client):
    def submit():
        first = client.enqueue("q", "a", external_id="a").job_id
        return first, client.enqueue("q", "b", external_id="b", depends_on=[first])

    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    client.dead_letter_job(submit()[0])
    letter_id, second = submit()
    assert second.outcome == "existing"
    resume(client, letter_id, "replay")
    assert work(client) == "ab"
