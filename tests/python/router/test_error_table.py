"""Each row of docs/reference/errors.md holds on a shard, through a router and in the outbox."""

import re
from datetime import timedelta
from pathlib import Path

import psycopg
import pytest

import pgq_sql
from pgq_sql import Client
from pgq_sql.outbox import Forwarder
from support.postgres.cluster import routed_cluster

PAGE = (Path(__file__).parents[3] / "docs/reference/errors.md").read_text().split("\n## ")[0]
TABLE = {
    sqlstate: getattr(pgq_sql, name.strip("`"), psycopg.Error)
    for sqlstate, name in re.findall(r"^\| `(\w{5})` \| (.+?) \|", PAGE, re.MULTILINE)
}
INVALID_JOB = {"JQ005", "JQ007", "22023"}
# Every insert of a job on the shard raises the SQLSTATE that is the job's payload.
RAISE_PAYLOAD = """
    create function pgq_sql._raise_payload() returns trigger language plpgsql as $$
    begin
      raise 'rejected' using errcode = new.payload #>> '{}', detail = 'why';
    end $$;
    create trigger reject before insert on pgq_sql.job
    for each row execute function pgq_sql._raise_payload()"""


@pytest.fixture(scope="module")
def cluster(router_server, server, template):
    with routed_cluster(router_server, server, template) as started:
        started.place("rejects", 1)
        started.place("full", 2)
        with psycopg.connect(started.shards[1]) as conn:
            conn.execute(RAISE_PAYLOAD)
        with psycopg.connect(started.shards[2]) as conn:
            conn.execute("select setval('pgq_sql.job_id_seq', (3::bigint << 46) - 1)")
        yield started


def test_a_warning_passes_through_the_router(cluster, caplog):
    cluster.place("hasty", 1)
    with Client(cluster.dsn) as client:
        client.alter_queue("hasty", retry_for=timedelta(hours=1), expires_in=timedelta(minutes=1))
    assert "shortens retry_for (01:00:00)" in caplog.text


@pytest.mark.parametrize("routed", [False, True])
def test_sqlstate_selects_the_documented_class(cluster, routed):
    assert INVALID_JOB | {"2200H"} < TABLE.keys()
    with Client(cluster.dsn if routed else cluster.shards[1]) as client:
        for sqlstate, kind in TABLE.items():
            with pytest.raises(kind) as caught:
                client.enqueue("rejects", sqlstate)
            assert caught.value.sqlstate == sqlstate
            assert kind is psycopg.Error or (type(caught.value), caught.value.detail) == (
                kind,
                "why",
            )
    with (
        Client(cluster.dsn if routed else cluster.shards[2]) as client,
        pytest.raises(psycopg.errors.SequenceGeneratorLimitExceeded),
    ):
        client.enqueue("full")


def test_only_an_invalid_job_dies_in_the_outbox(cluster):
    with Client(cluster.shards[0]) as source, Client(cluster.dsn) as target:
        source.create_queue("out", retry_delay=timedelta(minutes=1))
        for sqlstate in TABLE:
            source.enqueue_outbox("out", "rejects", sqlstate)
        source.enqueue_outbox("out", "full", "valid")
        report = Forwarder(source, "out", target, batch_size=1).run(until_idle=True)
        dead = {job.payload["payload"] for job in source.list_jobs(queue="out", state="dead")}
    assert (dead, report.acked) == (INVALID_JOB, 0)
