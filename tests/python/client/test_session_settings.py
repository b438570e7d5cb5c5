"""No setting that a session can change alters the meaning of a call or of a migration."""

import json
from datetime import UTC, datetime, timedelta

import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import Client, InvalidArgument
from support.client.drivers import DRIVERS, open_psycopg
from support.postgres.servers import install
from support.postgres.sql import scalar

SETTINGS = {
    "array_nulls": "off",
    "backslash_quote": "off",
    "bytea_output": "escape",
    "check_function_bodies": "off",
    "client_encoding": "LATIN1",
    "datestyle": "German,DMY",
    "extra_float_digits": "-15",
    "gin_fuzzy_search_limit": "1",
    "intervalstyle": "sql_standard",
    "plpgsql.extra_errors": "all",
    "quote_all_identifiers": "on",
    "row_security": "off",
    "search_path": "nowhere",
    "standard_conforming_strings": "off",
    "timezone": "Australia/Lord_Howe",
    "timezone_abbreviations": "India",
    "transform_null_equals": "on",
}
TEXTS = ["NULL", "n0", "n1", "a\\b'\"{,}%s ä"]
WHEN = datetime(2222, 2, 3, 4, 5, 6, 789, UTC)
FACTOR = 1.23456789
HALF_A_YEAR = timedelta(days=180)
JOB_FIELDS = "state payload dedup_key group_key priority attempt progress result last_error"
"""The fields of a job that depend on neither the clock nor a sequence."""


def scenario(app):
    """Use many features in the application's transaction, and return what can be observed."""
    call, seen = app.call, {}

    def jobs(queue):
        found = call("find_jobs", {"queue": queue})
        return [[getattr(job, name) for name in JOB_FIELDS.split()] for job in found]

    call("create_queue", "mixed", keep_done=HALF_A_YEAR, retry_factor=FACTOR)
    added = call(
        "enqueue_many",
        "mixed",
        [None, *TEXTS, 1.5],
        dedup_keys=[None, *TEXTS, None],
        priorities=[None, 1, None, None, None, None],
        delays=[None, timedelta(0), None, None, None, None],
    )
    seen["added"] = [one.outcome for one in added]
    claimed = sorted(call("claim", "mixed", TEXTS[-1], 10), key=lambda job: job.job_id)
    pairs = [claimed[start : start + 2] for start in (0, 2, 4)]
    acked, retried, dead = [([j.job_id for j in two], [j.token for j in two]) for two in pairs]
    call("heartbeat_many", *retried, extends=[None, HALF_A_YEAR], progresses=[None, TEXTS])
    call("ack_many", *acked, [None, TEXTS])
    call("retry_many", *retried, [None, "NULL"], delays=[HALF_A_YEAR, HALF_A_YEAR])
    call("dead_letter_many", *dead, [TEXTS[-1], None])
    seen["settled"] = jobs("mixed")
    seen["dead"] = [call("get_job", job_id).last_error for job_id in dead[0]]
    seen["results"] = [call("get_result", job_id).result for job_id in acked[0]]

    call("create_queue", "times", keep_done=HALF_A_YEAR)
    timed = call("enqueue_many", "times", [1, 2], run_ats=[WHEN, None], group_keys=[None, "NULL"])
    seen["run_at"] = call("get_job", timed[0].job_id).run_at
    job_id = call("enqueue", "times", delay=HALF_A_YEAR, retry_factor=FACTOR).job_id
    job = call("get_job", job_id)
    seen["delay in minutes"] = round((job.run_at - job.enqueued_at) / timedelta(minutes=10)) * 10
    call("cancel", job_id)
    call("restore_job", job_id)
    seen["restored"] = call("get_job", job_id).retry_factor
    call("enqueue_tree", {"queue": "times", "children": [{"payload": TEXTS, "run_at": WHEN}]})
    seen["times"] = jobs("times")
    declared = {"every": timedelta(days=1), "retry_factor": FACTOR, "keep_done": HALF_A_YEAR}
    seen["schedule changed"] = [call("schedule", "s", "q", **declared) for _ in range(2)]
    seen["ticks"] = call("next_runs", "30 2 * 10 sun", timezone="CET", after=WHEN)

    undo = app.savepoint()
    with pytest.raises(InvalidArgument) as rejected:
        call("enqueue", "times", retry_delay=timedelta(hours=-1))
    undo()
    seen["rejected"] = str(rejected.value).split()[0]

    lines = call("export_jobs", ["times"])
    seen["exported"] = [json.loads(line).get("retry_factor") for line in lines]
    call("purge_queue", "times")
    seen["imported"] = call("import_jobs", lines), jobs("times")

    next_maintenance = "max(pgq_sql._next_maintenance_at(id)) from pgq_sql.queue"
    app.sql(f"""select pgq_sql.enqueue('q', headers => jsonb_build_object(
        'maintained soon', (select {next_maintenance}) < date_part('epoch', now()) + 3600))""")
    seen["internals"] = [job.headers for job in call("find_jobs", {"queue": "q"}) if job.headers]
    return seen


def run(open_driver, database, settings):
    with open_driver(database) as app:
        try:
            for name, value in settings.items():
                app.sql(f"set local {name} = '{value}'")
            return scenario(app)
        finally:
            app.rollback()


@pytest.fixture(scope="module")
def by_default(shared_database):
    seen = run(open_psycopg, shared_database, {})
    assert seen["added"] == ["inserted"] * 6
    assert seen["results"] == [None, TEXTS]
    assert (seen["run_at"], seen["restored"]) == (WHEN, FACTOR)
    assert seen["internals"] == [{"maintained soon": True}]
    return seen


@pytest.mark.parametrize("name", SETTINGS)
def test_one_setting(server, shared_database, by_default, name):
    if name not in server.accepted(SETTINGS):
        pytest.skip("this version cannot change the setting")
    assert run(open_psycopg, shared_database, {name: SETTINGS[name]}) == by_default


@pytest.mark.parametrize("driver", DRIVERS)
def test_all_settings_through_another_driver(server, shared_database, by_default, driver):
    settings = dict(server.accepted(SETTINGS))
    if "asyncpg" in driver:
        # In any encoding but UTF8, asyncpg 0.32 frees a text argument before it sends it.
        del settings["client_encoding"]
    assert run(DRIVERS[driver], shared_database, settings) == by_default


def test_the_clients_own_connections(database):
    with Client(make_conninfo(database, options="-c array_nulls=off")) as client:
        client.create_queue("q")
        keys = ["first", None, None, "NULL"]
        client.enqueue_many("q", [1, 2, 3, 4], dedup_keys=keys)
        assert [job.dedup_key for job in client.list_jobs()] == keys


@pytest.mark.fresh
def test_an_indexed_payload_search_is_complete(client, conn):
    size = 5000  # the limit applies only to keys that have many rows
    client.enqueue_many("q", [{"n": 1}] * size)
    conn.execute("create index on pgq_sql.job using gin (payload); set gin_fuzzy_search_limit = 1")
    search = "select cardinality(pgq_sql._search_payload_index('job', %s, %s))"
    assert scalar(conn, search, '{"n": 1}', size) == size


def test_a_migration_under_all_settings(empty_database, conn, connect):
    options = " ".join(f"-c {name}={value}" for name, value in SETTINGS.items())
    install(make_conninfo(empty_database, options=options))
    definitions = """select array_agg(text order by text) from (
        select pg_get_functiondef(oid) from pg_proc where pronamespace = 'pgq_sql'::regnamespace
        union all select definition from pg_views where schemaname = 'pgq_sql'
        union all select indexdef from pg_indexes where schemaname = 'pgq_sql'
        union all select pg_get_constraintdef(oid) from pg_constraint
          where connamespace = 'pgq_sql'::regnamespace) d (text)"""
    assert scalar(connect(empty_database), definitions) == scalar(conn, definitions)
