"""A move survives the server's timeouts, and an interrupted one is finished or undone."""

import time
from contextlib import contextmanager
from datetime import timedelta
from itertools import count

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import Client, InvalidState, JobMoved, ResultNotKept, router
from pgq_sql.router._move import _Move
from pgq_sql.router._move_shard import MoveShard
from support.commands.cli import pgq, pgq_json
from support.fixtures import dbname_of

DAY = timedelta(1)
STATE = """
    select array(select payload::text from pgq_sql.jobs order by job_id),
      array(select paused from pgq_sql.queues order by queue),
      array(select name from pgq_sql.schedules), array(select pattern from pgq_sql.subscriptions),
      array(select payload::text from pgq_sql.dead_jobs)"""
COMPLETE = (["1", "2"], [True, False], ["s"], ["t"], [])
EMPTY = ([], [], [], [], [])
QUEUES = ["idle", "q"]


class Killed(BaseException):
    pass


def state(cluster, shard):
    with psycopg.connect(cluster.shards[shard]) as conn:
        return conn.execute(STATE).fetchone()


def fill(cluster):
    """Create the queues of COMPLETE on shard 1."""
    cluster.place("idle", 1)
    cluster.place("q", 1, keep_done=DAY)
    with Client(cluster.shards[1]) as old:
        old.pause_queue("idle")
        old.schedule("s", "q", every=36500 * DAY, keep_done=DAY)
        old.subscribe(pattern="t", queue="q")
        return [old.enqueue("q", payload).job_id for payload in (1, 2)]


@contextmanager
def killed_at(is_fatal):
    """From the first commit for which `is_fatal(conn)` holds, the move changes nothing more."""
    commit = psycopg.Connection.commit

    def commit_or_die(conn):
        if is_fatal(conn):
            conn.close()
            raise Killed
        commit(conn)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(psycopg.Connection, "commit", commit_or_die)
        patch.setattr(_Move, "settle_after", lambda *_: False)
        yield


def nth_write(number):
    """Select the given commit, from 0, among those of transactions that have written."""
    writes = count()
    return lambda conn: (
        conn.execute("select pg_current_xact_id_if_assigned()").fetchone() != (None,)
        and next(writes) == number
    )


def deletion_on(cluster, shard):
    """Select the first commit that leaves a shard without queues."""
    name = dbname_of(cluster.shards[shard])
    return lambda conn: (
        conn.info.dbname == name and not conn.execute("table pgq_sql.queues").rowcount
    )


def change_of_route(cluster):
    """Select the commit that routes the queues to the target."""
    name, routed = dbname_of(cluster.dsn), "select from pgq_sql.unfinished_move where routed"
    return lambda conn: conn.info.dbname == name and conn.execute(routed).rowcount


def test_recovery_after_a_kill_before_each_commit(cluster):
    fill(cluster)
    home, outcomes = 1, set()
    for number in count():
        try:
            with killed_at(nth_write(number)):
                router.move(cluster.dsn, QUEUES, 3 - home)
            break
        except Killed:
            unpaused = [shard for shard in (1, 2) if False in state(cluster, shard)[1]]
        for recovered in router.recover(cluster.dsn):
            assert recovered.finished == (recovered.shard != home)
            home = recovered.shard
            outcomes.add(recovered.finished)
        assert unpaused in ([], [home])
        assert (state(cluster, home), state(cluster, 3 - home)) == (COMPLETE, EMPTY)
        with Client(cluster.dsn) as front:
            assert front.queue_shard("q").shard == home
    assert (state(cluster, home), state(cluster, 3 - home)) == (EMPTY, COMPLETE)
    assert outcomes == {False, True}
    assert router.recover(cluster.dsn) == []


@pytest.mark.lab
def test_recovery_leaves_a_limit_on_the_shard_of_its_queue(cluster):
    limits = "select name, used, paused from pgq_sql.named_limits"

    def rows(dsn, query):
        with psycopg.connect(dsn) as conn:
            return conn.execute(query).fetchall()

    rows(cluster.dsn, "select pgq_sql.set_limit('calls', 9, '1 day')")
    cluster.place("q", 0, options={"limits": ["calls"]})
    with Client(cluster.shards[0]) as old:
        old.enqueue("q")
        old.pop("q")
    rows(cluster.dsn, "select pgq_sql.pause_limit('calls')")
    for step, home in [(change_of_route(cluster), 0), (deletion_on(cluster, 0), 1)]:
        with killed_at(step), pytest.raises(Killed):
            router.move(cluster.dsn, ["q"], 1)
        assert rows(cluster.dsn, limits) == rows(cluster.shards[1 - home], limits)
        assert not rows(cluster.dsn, "select from pgq_sql.doctor() where finding ~ 'misplaced'")
        assert [each.shard for each in router.recover(cluster.dsn)] == [home]
        assert rows(cluster.dsn, limits) == [("calls", 1, True)]
        assert rows(cluster.shards[1 - home], limits) == []


def test_repeated_move_finishes_and_keeps_a_later_job_as_dead(cluster):
    fill(cluster)
    with killed_at(deletion_on(cluster, 1)), pytest.raises(Killed):
        router.move(cluster.dsn, QUEUES, 2)
    with Client(cluster.shards[1]) as old:
        old.enqueue("q", 3)
    warnings = []
    assert router.move(cluster.dsn, QUEUES, 2, warn=warnings.append)["job"] == 2
    assert (state(cluster, 1), state(cluster, 2)) == (([], [], [], [], ["3"]), COMPLETE)
    assert ["dead jobs" in each and "can be duplicates" in each for each in warnings] == [True]
    router.move(cluster.dsn, QUEUES, 1)
    assert (state(cluster, 1)[:4], state(cluster, 2)) == (COMPLETE[:4], EMPTY)


@pytest.mark.parametrize("stale", [1, pytest.param(2, marks=pytest.mark.lab)])
def test_recovery_keeps_jobs_that_reused_an_id_on_the_stale_shard(cluster, stale):
    cluster.place("q", 1, keep_done=DAY)
    debounce = {"dedup_key": "d", "dedup_mode": "debounce", "dedup_for": DAY}
    with Client(cluster.shards[1]) as old:
        old.cancel(old.enqueue("q", "restored").job_id)
        old.enqueue("q", "old", dedup_key="r")
        old.enqueue("q", "debounced", **debounce)
        old.enqueue("q", "unchanged", dedup_key="u")
    step = deletion_on(cluster, 1) if stale == 1 else change_of_route(cluster)
    with killed_at(step), pytest.raises(Killed):
        router.move(cluster.dsn, ["q"], 2)
    with Client(cluster.shards[stale]) as direct:
        assert direct.enqueue("q", "new", dedup_key="r", dedup_mode="replace").outcome == "replaced"
        assert direct.enqueue("q", "debounced", **debounce).outcome == "replaced"
        (cancelled,) = direct.list_jobs(queue="q", state="cancelled")
        direct.restore_job(cancelled.job_id)
    (recovered,) = router.recover(cluster.dsn)
    assert sorted(state(cluster, stale)[4]) == ['"debounced"', '"new"', '"restored"']
    assert (recovered.shard, recovered.dead_jobs) == (3 - stale, 3)
    assert state(cluster, 3 - stale)[0] == ['"old"', '"debounced"', '"unchanged"']


def test_recovery_keeps_a_job_that_was_signalled_on_the_stale_shard(cluster):
    cluster.place("q", 1)
    with Client(cluster.shards[1]) as old:
        ids = [old.enqueue("q", payload).job_id for payload in ("signalled", "unchanged")]
        for job_id in ids:
            old.signal(job_id, "before")
        with killed_at(deletion_on(cluster, 1)), pytest.raises(Killed):
            router.move(cluster.dsn, ["q"], 2)
        assert old.signal(ids[0], "after", 7) == "stored"
        (recovered,) = router.recover(cluster.dsn)
        assert (recovered.dead_jobs, state(cluster, 1)[4]) == (1, ['"signalled"'])
        assert [step.name for step in old.get_steps(ids[0])] == ["before", "after"]


def test_the_digest_of_a_job_does_not_change_when_it_dies(conn):
    conn.execute(
        """set search_path = pgq_sql; select create_queue('q');
        select enqueue('q', '1', dedup_key => k, headers => '{"h": 1}')
        from unnest('{a,b}'::text[]) k;
        select enqueue('q'), suspend(2)"""
    )
    before = sorted(MoveShard(conn, None).lock([1]))
    conn.execute("select dead_letter_job(1)")
    assert len(set(before)) == 3
    assert sorted(MoveShard(conn, None).lock([1])) == before


@pytest.mark.lab
def test_doctor_advises_only_recovery_after_a_kill(cluster, router_server, server):
    dsn = cluster.dsn
    if router_server is server:
        role, password = server.create_role()
        router.grant(dsn, role, ["observer"], password=password)
        dsn = make_conninfo(dsn, user=role, password=password)
    fill(cluster)
    with Client(cluster.dsn) as front:
        front.enqueue("idle")
        with psycopg.connect(cluster.shards[1]) as conn:
            conn.execute(
                """update pgq_sql.job
                set run_at = run_at - %s, enqueued_at = enqueued_at - %s""",
                [DAY, DAY],
            )
        assert "paused with jobs waiting" in {each.finding for each in front.doctor()}
    with killed_at(deletion_on(cluster, 1)), pytest.raises(Killed):
        router.move(cluster.dsn, QUEUES, 2)
    with Client(dsn) as front:
        found = {each.finding: each for each in front.doctor()}
        assert not found.keys() & {"misplaced queue", "paused with jobs waiting"}
        move = found["unfinished move"]
        assert (move.severity, move.subject) == ("error", "idle, q")
        assert "pgq router recover" in move.hint
        router.recover(cluster.dsn)
        assert "unfinished move" not in {each.finding for each in front.doctor()}


def test_lost_connection_undoes_the_move_or_names_the_command(cluster, monkeypatch):
    fill(cluster)
    transfer = _Move._transfer

    def transfer_and_disconnect(move, entry_id, old, new):
        transfer(move, entry_id, old, new)
        new.conn.close()

    monkeypatch.setattr(_Move, "_transfer", transfer_and_disconnect)
    with pytest.raises(psycopg.OperationalError):
        router.move(cluster.dsn, QUEUES, 2)
    assert (state(cluster, 1), state(cluster, 2)) == (COMPLETE, EMPTY)

    monkeypatch.setattr(MoveShard, "remaining", lambda shard, *_: shard.conn.execute("select 1/0"))
    with pytest.raises(InvalidState, match="interrupted") as raised:
        router.move(cluster.dsn, QUEUES, 2)
    assert "pgq router recover" in raised.value.hint
    monkeypatch.undo()
    # This queue is not the move's copy, so the recovery must keep it.
    with Client(cluster.shards[2]) as new:
        new.create_queue("q")
    assert pgq_json(cluster.dsn, "router", "recover") == [
        {"queues": QUEUES, "shard": 1, "finished": False, "dead_jobs": 0}
    ]
    assert (state(cluster, 1), state(cluster, 2)[1]) == (COMPLETE, [False])


def set_timeouts(cluster, value):
    names = """select name from pg_settings where name in ('statement_timeout', 'lock_timeout',
        'idle_in_transaction_session_timeout', 'idle_session_timeout', 'transaction_timeout')"""
    for dsn in (cluster.dsn, *cluster.shards):
        with psycopg.connect(dsn) as conn:
            for (name,) in conn.execute(names).fetchall():
                conn.execute(
                    f"alter role current_user in database {dbname_of(dsn)} set {name} = {value}"
                )


def timeouts_of(conn):
    query = """select distinct setting from pg_settings where name in
        ('statement_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout')"""
    return conn.execute(query).fetchall()


@pytest.mark.fresh
def test_move_lifts_the_timeouts_in_each_transaction(cluster):
    fill(cluster)
    set_timeouts(cluster, "'1h'")
    seen = set()
    with killed_at(lambda conn: conn.info.transaction_status and seen.update(timeouts_of(conn))):
        router.move(cluster.dsn, QUEUES, 2)
    assert seen == {("0",)}


@pytest.mark.lab
def test_move_outlasts_the_timeouts(cluster, monkeypatch):
    fill(cluster)
    set_timeouts(cluster, "'2s'")

    def slowly(shard, _):
        shard.conn.execute("select pg_sleep(2.5)")
        time.sleep(2.5)
        return []

    monkeypatch.setattr(MoveShard, "split_workers", slowly)
    monkeypatch.setattr(MoveShard, "subscriptions", slowly)
    assert pgq_json(cluster.dsn, "router", "move", *QUEUES, "2")["job"] == 2


def test_wait_says_that_the_job_has_moved_and_split_workers_are_named(cluster):
    job_ids = fill(cluster)
    cluster.place("stays", 1)
    with Client(cluster.dsn) as front, Client(cluster.shards[1]) as old:
        (done,) = old.claim("q", "w")
        old.ack(done.job_id, done.token)
        with psycopg.connect(cluster.shards[1]) as conn:
            for worker, queues in {"both": ["q", "st*"], "one": ["q"], "other": ["stays"]}.items():
                report = "select pgq_sql.report_worker(worker => %s, instance => %s, queues => %s)"
                conn.execute(report, [worker, worker, queues])
        topics, warning = pgq(cluster.dsn, "router", "move", "q", "2").err.splitlines()
        assert all(part in topics for part in ("shard 2: t.", "JQ004"))
        assert "has moved to shard 2" in pgq(cluster.dsn, "job", str(job_ids[1]), fails=True).err
        assert all(part in warning for part in ('"both"', "(q)", "(stays)"))
        for client, job_id in zip((front, old), job_ids, strict=True):
            with pytest.raises(JobMoved) as raised:
                client.wait(job_id)
            assert (raised.value.job_id, raised.value.shard) == (job_id, 2)
        with pytest.raises(ResultNotKept, match="does not exist"):
            front.wait(max(job_ids) + 1)
