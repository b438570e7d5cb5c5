"""Export and import, through SQL, the clients and the command line."""

import asyncio
import json
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import AsyncClient, Client, InvalidArgument, PgqError
from support.commands.cli import pgq

JOBS = r"""
    set search_path = pgq_sql;
    select create_queue('letters'), create_queue('gone');
    select create_queue('routed', dead_letter_queue => 'letters');
    select alter_queue('q', keep_done => '36 h', dead_group => 'block');
    select enqueue('gone', '0'), enqueue('routed', '0'), enqueue('q', '0', group_key => 'blocked');
    select dead_letter(job_id, token, 'fatal')
    from unnest('{gone,routed,q}'::text[]) n, claim(n, 'w');
    select drop_queue('gone', true), pause_queue('routed');
    select enqueue('q', '"blocked"', group_key => 'blocked');
    select enqueue('q', 'null', dedup_key => 'window', dedup_for => '1 h');
    select ack(job_id, token, 'null') from claim('q', 'w');
    select enqueue('q', '"retried"', max_attempts => 9, retry_jitter => '[0.5,1)');
    select enqueue('q', '"first"', dedup_key => 'key', expires_in => '1 day');
    select retry(job_id, token, error => E'a\nb', delay => '0') from claim('q', 'w');
    select alter_queue('q', max_attempts => 2, retry_factor => 1.1,
      options => '{"max_backlog": 7}');
    select enqueue('q', to_jsonb(n), group_key => 'g') from generate_series(1, 3) n;
    select enqueue_tree('{"queue": "q", "payload": "parent", "children": [
      {"queue": "q", "payload": "child"}]}');
    select enqueue('q', '"dependent"', depends_on => array[job_id])
    from enqueue('q', '"urgent"', priority => 5);
    select suspend(job_id) from enqueue('q', '"suspended"');
    select enqueue('q', '[12345678901234567.890, 1e400, {"a": null}, "é\u009b\\"]',
      headers => '{"h": null}', delay => '1 h')"""
JOB_IDS = ("id", "job_id", "on_id", "parent_id", "tree_id", "waits_for", "failed_job_id")


@pytest.fixture
def lines(client, conn):
    conn.execute(JOBS)
    return list(client.export_jobs())


@pytest.fixture
def other(server, template):
    with server.database(template) as name:
        yield server.dsn(name, server.owner)


@pytest.fixture
def target(other):
    with Client(other) as client:
        yield client


def comparable(lines, offset=0):
    """Return the records with exact numbers, and with `offset` subtracted from every id."""
    records = [json.loads(line, parse_float=str) for line in lines]
    for record in records[1:]:
        for name in record.keys() & {*JOB_IDS, "settings", "version", "dead_letter_queue_id"}:
            record[name] -= offset
        record["token"] = bool(record.get("token"))
    return records


def drain(client):
    ran = []
    while jobs := client.claim("q", "w"):
        ran.append((jobs[0].payload, jobs[0].attempt, jobs[0].max_attempts))
        client.ack(jobs[0].job_id, jobs[0].token)
    return ran


def test_round_trip_keeps_records_and_order(lines, database, client, other, target, connect):
    for sequence in ("job_id_seq", "queue_id_seq", "queue_version_seq"):
        connect(other).execute("select setval(%s, 100)", [f"pgq_sql.{sequence}"])
    text = pgq(database, "export").out
    assert '"max_backlog": 7' in text
    assert "[12345678901234567.890, 1000" in text
    assert r'{"a": null}, "é\u009b\\"]' in text
    counts = json.loads(pgq(other, "import", "-", "--json", text=text).out)
    assert [counts[kind] for kind in ("job", "dead_job", "done_job", "error")] == [13, 2, 1, 4]
    assert comparable(target.export_jobs(), 100) == comparable(lines)
    for key in ("key", "window"):
        assert target.enqueue("q", {}, dedup_key=key).outcome == "existing"
    expected = drain(client)
    assert len(expected) == 9
    assert drain(target) == expected


def test_a_repeated_import_adds_only_versions_of_settings(lines, database, other, target):
    def records(client):
        return [each for each in comparable(client.export_jobs())[:-1] if each["type"] != "queue"]

    text = pgq(database, "export").out
    pgq(other, "import", "-", text=text)
    imported = records(target)
    assert json.loads(pgq(other, "import", "-", "--json", text=text).out)["existing_job"] == 16
    assert records(target) == imported


def test_order_survives_a_long_import_into_a_busy_queue(lines, client, other, target, connect):
    target.create_queue("q")
    with connect(other, autocommit=False) as importer:
        assert target.import_jobs(lines, conn=importer)["existing_queue"] == 1
        for seconds in (10, 20, 30):
            connect(other).execute(
                "create or replace function pgq_sql._now() returns timestamptz language sql"
                f" return clock_timestamp() + interval '{seconds} s'"
            )
            target.enqueue_many("q", [1, 2])
            assert len(drain(target)) == 2
    assert drain(target) == drain(client)


def test_running_jobs_are_released_and_keep_their_group_position(client, target):
    client.enqueue_many("q", [1, 2, 3], group_keys=["g"] * 3)
    client.claim("q", "w", n=3, visibility_timeout=timedelta(hours=1))
    assert target.import_jobs(client.export_jobs(["q"]))["released_job"] == 1
    assert drain(target) == [(1, 1, 25), (2, 1, 25), (3, 1, 25)]


def test_bad_input_names_its_line_and_changes_nothing(lines, other, target, connect, monkeypatch):
    monkeypatch.setattr("pgq_sql.client._sync.transfer.BATCH_CHARACTERS", 1000)
    empty = list(target.export_jobs())
    at = next(n for n, line in enumerate(lines) if '"retried"' in line)
    edits = [
        {"priority": 40000}, {"run_at": "soon"}, {"colour": 1}, {"attempt": None}, {"turn": 3},
        {"max_attempts": 0}, {"settings": 99}, {"queue": "letters"}, {"type": "x"}, {"headers": 1},
    ]  # fmt: skip
    edited = [json.dumps(json.loads(lines[at]) | edit) for edit in edits]
    for bad in [*edited, "{", "1", "[]", "\0", "[" * 100_000, lines[0], lines[at - 1]]:
        with pytest.raises(InvalidArgument, match=f"^line {at + 2}: "):
            target.import_jobs([*lines[:at], "", bad, *lines[at + 1 :]])
    for message, bad in {
        "truncated": lines[:-1],
        "line 1: expected the header": lines[1:],
        "line 1: unsupported format": [lines[0].replace("1", "2")],
        "should have": lines[:at] + lines[at + 1 :],
        "exactly one export": lines * 2,
    }.items():
        with pytest.raises(InvalidArgument, match=message):
            target.import_jobs(bad)
    with pytest.raises(psycopg.errors.InvalidParameterValue, match="truncated"):
        connect(other).execute("select pgq_sql.import_jobs(%s)", [lines[:-1]])
    assert list(target.export_jobs()) == empty


def test_what_cannot_be_carried_is_rejected_or_reported(lines, database, client):
    client.purge_queue("q")
    client.enqueue("q", {}, dedup_key="key")
    with pytest.raises(PgqError, match="already holds the dedup key"):
        client.import_jobs(lines)
    client.alter_queue("letters", policy="short")
    with pytest.raises(PgqError, match='exists with policy "short"'):
        client.import_jobs(lines)
    client.enqueue("routed", {}, depends_on=[client.enqueue("q", {}).job_id])
    assert "Export both queues" in pgq(database, "export", "q", fails=True).err


def test_async_export_reads_one_snapshot(database, client):
    client.enqueue_many("q", list(range(150)))

    async def restore():
        async with AsyncClient(database) as source:
            stream = source.export_jobs()
            header = await anext(stream)
            await source.purge_queue("q")
            return await source.import_jobs([header] + [line async for line in stream])

    assert asyncio.run(restore())["job"] == 150
    assert [job.payload for job in client.claim("q", "w", n=200)] == list(range(150))


def test_imported_settings_do_not_shorten_retention_after_a_drop(client, target):
    client.alter_queue("q", keep_dead=timedelta(microseconds=1))
    target.create_queue("q")
    target.enqueue("q", {})
    (job,) = target.claim("q", "w")
    target.dead_letter(job.job_id, job.token)
    target.import_jobs(client.export_jobs())
    target.drop_queue("q", force=True)
    target.sweep()
    assert target.count_matching({"state": "dead"}) == 1


@pytest.mark.parametrize("limit", [1, 2])
def test_import_does_not_exceed_the_limit_of_a_busy_group(client, other, target, connect, limit):
    client.enqueue_many("q", [1, 2], group_keys=["g"] * 2)
    client.claim("q", "w")
    target.create_queue("q", group_limit=limit)
    with connect(other, autocommit=False) as importer:
        target.import_jobs(client.export_jobs(), conn=importer)
        target.enqueue_many("q", [0] * limit, group_keys=["g"] * limit)
        running = target.claim("q", "w", n=4)
    assert len(running) == limit
    assert target.claim("q", "w", n=4) == []
    for job in running:
        target.ack(job.job_id, job.token)
    assert drain(target) == [(1, 1, 25), (2, 1, 25)]


def test_settings_versions_do_not_count_as_queues(client, target):
    for attempts in (2, 3):
        client.enqueue("q", {})
        client.alter_queue("q", max_attempts=attempts)
    assert target.import_jobs(client.export_jobs())["queue"] == 1
