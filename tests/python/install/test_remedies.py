"""The SQL in the hints of doctor resolves their findings when it is pasted into psql."""

import re

import psycopg
import pytest
from psycopg import sql

from pgq_sql._schema import _install, _releases
from support.fixtures import CHOICE
from support.install.install_methods import NEWEST, ODD_SCHEMA, psql, run
from support.install.restore import login, programs
from support.install.upgrade import column, value
from support.postgres.servers import ROOT

SOURCES = {
    path.name: path
    for folder in ("functions/*", "generated")
    for path in ROOT.glob(f"sql/{folder}/*.sql")
}
INDEXES = r"""
    select regexp_replace(pg_get_indexdef(indexrelid), 'INDEX \w+ ON', '') || indisprimary
    from pg_index i join pg_class c on c.oid = i.indexrelid
    where c.relnamespace = quote_ident(current_schema())::regnamespace and indisvalid order by 1"""


@pytest.fixture
def conn(role, empty_database):
    """A connection to an installation whose schema name needs quoting."""
    _install.migrate(empty_database, schema=ODD_SCHEMA)
    with psycopg.connect(empty_database, autocommit=True) as conn:
        conn.execute(sql.SQL("set search_path = {}").format(sql.Identifier(ODD_SCHEMA)))
        yield conn


def hints(conn, finding):
    return column(conn, "select hint from doctor() where finding = %s", finding)


def paste(dsn, hint):
    """Run the SQL of a hint, in the folder of the source file that it names."""
    script = hint.partition("run: ")[2]
    assert script, hint
    if file := re.search(r"\\i (\S+)", script):
        path = SOURCES[file[1]]
        script = f"\\cd '{path.parent}'\n{script}"
    return psql(dsn, "-At", text=script).out


def resolve(conn, dsn, finding):
    found = hints(conn, finding)
    assert found, finding
    for hint in found:
        paste(dsn, hint)
    assert hints(conn, finding) == []


DAMAGE = {
    "functions open to PUBLIC": "grant execute on function claim to public",
    "privileges missing": "revoke execute on function enqueue from {role}",
    "installation record missing": "truncate routine, alembic_version, access_grant",
    "function changed": """
        alter function claim set jit = on;
        create or replace function pause_queue(queue text) returns boolean return true;
        drop function enqueue_many;
        create function "Mine'"(job_request) returns integer return 1;
        revoke all on function "Mine'" from public""",
    "index missing": """
        drop index job_line, queue_name, done_job_done_at, done_job_expiry_day, subscription_words;
        alter table dedup drop constraint dedup_pkey;
        do $$ begin execute (
          select format('alter table %s drop constraint %I', conrelid::regclass, conname)
          from pg_constraint join pg_inherits on inhrelid = conrelid
          where inhparent = 'done_job_expiring'::regclass and contype = 'p' limit 1);
        end $$""",
    "unlogged storage": "select set_storage('unlogged')",
    "mixed storage": "alter table dedup set unlogged",
    "schedule fails": """
        select schedule('it''s', 'q', '@yearly');
        update schedule set queue = 'dropped'""",
    "nobody makes the jobs of schedules": """
        select schedule('s', 'q', '@yearly');
        update schedule set due_at = now() - interval '1 hour'""",
}


@pytest.mark.lab
def test_installation_findings(conn, empty_database, role):
    name = login(role())[0]
    conn.execute("select create_queue('q'), grant_access(%s, 'producer')", [name])
    indexes = column(conn, INDEXES)
    for finding, damage in DAMAGE.items():
        conn.execute(damage.format(role=name))
        resolve(conn, empty_database, finding)
        assert column(conn, "select finding from doctor() where severity = 'error'") == [], finding
    assert column(conn, INDEXES) == indexes
    assert column(conn, "select capability from access_grant") == ["producer"]
    assert _install.status(conn, ODD_SCHEMA) == _install.Status(NEWEST)


def test_interrupted_builds(conn, empty_database):
    indexes = column(conn, INDEXES)
    conn.execute("""
        select create_queue('q');
        drop index job_expires, done_job_expiry_day;
        create index done_job_expiry_day on only done_job_expiring (id);
        set lock_timeout = '50ms'""")
    with psycopg.connect(empty_database) as producer:
        producer.execute(sql.SQL("select {}.enqueue('q')").format(sql.Identifier(ODD_SCHEMA)))
        for build in (
            "reindex index concurrently job_claim",
            "create index concurrently job_expires on job (expires_at)"
            " where expires_at is not null",
        ):
            with pytest.raises(psycopg.errors.LockNotAvailable):
                conn.execute(build)
    conn.execute("reset lock_timeout")
    assert len(hints(conn, "index invalid")) == 3
    resolve(conn, empty_database, "index invalid")
    assert column(conn, INDEXES) == indexes


@pytest.mark.lab
def test_findings_about_jobs(conn, empty_database):
    conn.execute("""
        select create_queue('pay', max_attempts => 1, dead_group => 'block');
        select enqueue('pay', group_key => 'g') from generate_series(1, 2);
        select retry(job_id, token) from claim('pay', 'w');
        select create_queue('out'), enqueue_outbox('out', 'mails');
        select create_queue('paused'), enqueue('paused'), pause_queue('paused');
        select create_queue('lost'), enqueue('lost'), create_queue('groups');
        select enqueue('groups', group_key => 'it''s \\ :x'), pause_group('groups', 'it''s \\ :x');
        select claim('lost', 'w')""")
    for _ in range(3):
        conn.execute("select retry(job_id, token, 'no target', '0') from claim('out', 'w')")
    assert paste(empty_database, *hints(conn, "blocked group")).startswith("pay|g|")
    assert paste(empty_database, *hints(conn, "outbox fails")) == "no target\n"
    conn.execute("""
        create or replace function _now() returns timestamptz language plpgsql
        as $$ begin return clock_timestamp() + interval '10 minutes'; end $$""")
    for finding in ("paused with jobs waiting", "paused group", "nobody sweeps"):
        resolve(conn, empty_database, finding)


@pytest.mark.lab
def test_every_function_can_be_restored_from_its_file(conn, empty_database):
    names = column(conn, "select split_part(signature, '(', 1) from routine")
    tables = "".join(path.read_text() for path in ROOT.glob("sql/tables/*.sql"))
    files = {path.stem: path for path in SOURCES.values()}
    conn.execute("select set_config('search_path', format('%I, pg_temp', current_schema()), false)")
    retired = {key.name: text for key, text in _releases.retired(NEWEST).items()}
    for name in names:
        if name in retired:  # its file is in the previous release
            conn.execute(f"alter function {name} set jit = on")
            assert "last release that had this file" in hints(conn, "function changed")[0]
            conn.execute(retired[name].encode())
        elif name not in files:  # a trigger function
            (definition,) = re.findall(rf"function {name}\(\)\n.*?\n\$\$;", tables, re.DOTALL)
            conn.execute(f"alter function {name} set jit = on")
            assert "sql/tables" in hints(conn, "function changed")[0]
            conn.execute(f"create or replace {definition}".encode())
        else:
            conn.execute(files[name].read_text().encode())
    assert hints(conn, "function changed") == []


@pytest.mark.lab
@pytest.mark.fresh
def test_repair_after_loading_a_structure_dump(pytestconfig, role, database, empty_database):
    """ActiveRecord dumps structure.sql with these options."""
    pg_dump = programs(pytestconfig.stash[CHOICE]) / "pg_dump"
    psql(empty_database, text=run(pg_dump, "-s", "-x", "-O", database).out)
    other = psycopg.conninfo.conninfo_to_dict(role())
    with psycopg.connect(empty_database, autocommit=True) as owner:
        owner.execute(f"grant usage on schema pgq_sql to {other['user']}")
        stranger = psycopg.connect(
            empty_database, user=other["user"], password=other.get("password")
        )
        with stranger, pytest.raises(psycopg.errors.InsufficientPrivilege) as raised:
            stranger.execute("select pgq_sql.repair()")
        for _ in range(2):
            paste(empty_database, raised.value.diag.message_hint)
            assert (
                column(owner, "select finding from pgq_sql.doctor() where severity = 'error'") == []
            )
        assert _install.status(owner, "pgq_sql") == _install.Status(NEWEST)
        owner.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
        assert (
            value(owner, "select pgq_sql.ack(job_id, token) from pgq_sql.claim('q', 'w')")
            == "acked"
        )


def test_no_hint_of_an_installation_depends_on_pgq():
    """A hint may offer the command only if it continues with SQL."""
    checked = 0
    for path in SOURCES.values():
        code = re.sub(r"(?m)^ *--.*", "", path.read_text().partition("comment on function")[0])
        for text in re.findall(r"'((?:[^']|'')*)'", re.sub(r"'\n\s*'", "", code)):
            if re.search(r"\bpgq [a-z]|Python|--[a-z]+-", text):
                checked += 1
                assert "run: " in text or " or call " in text, path
    assert checked
