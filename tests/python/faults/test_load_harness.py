"""The load harness records outcomes correctly and detects each kind of violation."""

import random
from types import SimpleNamespace

import psycopg
import pytest

from harness.load import server_ledger, settle_audit
from harness.load.actor_pool import ActorPool
from harness.load.actors import Producer
from harness.load.client_ledger import ClientLedger, claimer, prepare, producer, read_state
from pgq_sql import Client
from support.schema.injection import inject, redefine


def test_the_pool_raises_the_error_of_an_actor(database):
    pool = ActorPool(database, seed=1)
    actors = {"producer": (1, lambda conn, _: conn.execute("select 1 / 0"))}
    with pytest.raises(psycopg.errors.DivisionByZero), pool.running(actors):
        pool.sleep(60)


def test_a_session_lost_before_commit_is_not_in_doubt(conn):
    def enqueue_and_disconnect(conn, _rng):
        conn.close()
        return {1: 1}

    produce = Producer(enqueue_and_disconnect, rollback_rate=0)
    with pytest.raises(psycopg.OperationalError):
        produce(conn, random.Random(1))
    assert produce.ledger.rolled_back == {1: 1}
    assert produce.ledger.committed == produce.ledger.in_doubt == {}


def test_the_client_ledger_counts_each_violation():
    ledger = ClientLedger(
        committed={1: 11, 2: 12, 5: 15, 6: 16, 7: 17, 8: 11},
        rolled_back={3: 13, 9: 12},
        in_doubt={4: 14},
        acked={2: 1, 6: 1, 7: 1},
        claims=[(2, 12, 1), (6, 16, 1), (6, 16, 1), (7, 17, 1), (7, 17, 2), (8, 11, 1), (1, 11, 1)],
    )

    assert ledger.losses(stored=[1, 6, 8], effects=[2, 7]) == {
        "committed jobs lost": 1,  # 5
        "committed acks lost": 1,  # 6
        "jobs run again after a committed ack": 2,  # 6, 7
    }
    assert ledger.reused_ids == 1  # 12
    assert ledger.violations(stored=[1, 2, 9], effects=[2, 5, 5]) == {
        "rolled-back jobs that exist": 1,  # 9
        "completed jobs still queued": 1,  # 2
        "jobs completed twice": 1,  # 5
        "ids shared by two committed jobs": 1,  # 11
        "leases issued twice": 2,  # 11, 16
    }


@pytest.mark.parametrize("faulty", [False, True])
def test_the_client_ledger_detects_an_ack_that_keeps_the_job(conn, database, faulty):
    prepare(conn, lease=600)
    if faulty:
        body = """
            update job set lease_until = null where id = any ($1);
            return query select n, id, 'acked' from unnest($1) with ordinality u (id, n);
        """
        inject(conn, redefine("ack_many", body))
    ledger, rng = ClientLedger(), random.Random(1)
    with Client(database) as client:
        produce, consume = producer(ledger, client, max_batch=10), claimer(ledger, client)
        while len(ledger.acked) < 20:
            produce(conn, rng)
            consume(conn, rng)

    state = read_state(conn)
    counts = ledger.violations(*state) | ledger.losses(*state)
    assert any(counts.values()) is faulty, counts


@pytest.mark.fresh
def test_the_server_ledger_counts_each_violation(conn):
    server_ledger.create(conn)
    conn.execute("""
        select pgq_sql.create_queue('q');
        insert into ledger.enqueued select job_id from pgq_sql.enqueue('q');
        insert into ledger.enqueued values (101), (102), (103);
        insert into ledger.effect
        values (102, true), (102, true), (103, false), (103, false), (104, true)
    """)

    totals = server_ledger.totals(conn)

    assert (totals.jobs, totals.effects, totals.unfinished) == (4, 5, 1)
    assert (totals.lost, totals.duplicated, totals.unrecorded) == (1, 1, 1)  # 101, 102, 104


@pytest.mark.fresh
def test_the_audit_detects_wrong_outcomes(conn, database):
    settle_audit.create(conn)
    with Client(database) as client:
        client.create_queue("q")
        client.enqueue_many("q", [1, 2])
        stale, valid = client.claim("q", "w", 2)
        client.release(stale.job_id, stale.token)
        assert client.ack(stale.job_id, stale.token) == "lost"
        client.ack_many([stale.job_id], [stale.token])
        assert settle_audit.totals(conn) == (2, 0, 0)

        conn.execute("""
            drop function audit.ack;
            create function audit.ack(bigint, bigint, jsonb) returns text
            return case when audit.is_valid($1, $2) then 'lost' else 'acked' end
        """)
        client.ack(stale.job_id, stale.token)
        client.ack(valid.job_id, valid.token)

    totals = settle_audit.totals(conn)
    assert (totals.stale_accepted, totals.valid_rejected) == (1, 1)


@pytest.mark.parametrize(("acked_tokens", "repeated"), [({2}, 0), ({1}, 1), ({1, 2}, 1)])
def test_the_ledger_notices_a_run_after_an_ack(acked_tokens, repeated):
    ledger = ClientLedger()
    for token in (1, 2):
        job = SimpleNamespace(payload=7, job_id=1, token=token)
        ledger.record_claims([job])
        ledger.record_acks([job] if token in acked_tokens else [])
    assert ledger.losses(stored=[], effects=[7])["jobs run again after a committed ack"] == repeated
