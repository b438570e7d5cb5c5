"""doctor() names the roles that can read payloads without a capability."""

import pytest

from pgq_sql._schema import _install
from support.commands.cli import pgq
from support.install.restore import login
from support.install.upgrade import column

READERS = """
    select subject from {}()
    where finding = 'reads without capability' and severity = 'info'"""


@pytest.fixture
def name(role):
    return login(role())[0]


def readers(conn, schema="pgq_sql"):
    return column(conn, READERS.format(f"{schema}.doctor"))


def readers_directly(conn):
    """Like `readers`, without the other checks of doctor, which take ten times as long."""
    return column(conn, READERS.format("pgq_sql._reader_findings"))


@pytest.mark.parametrize(
    "grant",
    [
        "select on all tables in schema pgq_sql",
        "select on pgq_sql.dead_jobs",
        "select (payload) on pgq_sql.job",
        "execute on function pgq_sql.get_job",
    ],
)
def test_a_direct_grant(conn, name, grant):
    conn.execute(f"grant {grant} to {name}")
    assert readers_directly(conn) == []
    conn.execute(f"grant usage on schema pgq_sql to {name}")
    assert readers_directly(conn) == [f'role "{name}"']
    conn.execute("select pgq_sql.grant_access(%s, 'observer')", [name])
    assert readers_directly(conn) == []


def test_capabilities_and_grants_without_payloads(conn, admin, name, role):
    for capability in ("producer", "worker", "control"):
        conn.execute("select pgq_sql.grant_access(%s, %s)", [name, capability])
    conn.execute(f"grant select on pgq_sql.queues to {name}")
    assert readers_directly(conn) == []
    conn.execute("select pgq_sql.grant_access(%s, 'admin')", [name])
    admin.execute(f"grant {name} to {login(role())[0]}")
    assert readers_directly(conn) == []


def test_a_role_that_reads_all_data(conn, admin, name):
    conn.execute("select pgq_sql.grant_access(%s, 'producer')", [name])
    admin.execute(f"grant pg_read_all_data to {name}")
    assert readers(conn) == [f'role "{name}"']


def test_public_stands_for_every_role(conn, name):
    conn.execute("grant usage on schema pgq_sql to public; grant select on pgq_sql.job to public")
    assert readers(conn) == ["PUBLIC"]


def test_default_privileges_remain_visible_after_the_hints(database, conn, name):
    conn.execute(f"create schema api; grant usage on schema api to {name}")
    for kind in ("tables", "routines", "sequences"):
        conn.execute(f"alter default privileges in schema api grant all on {kind} to {name}")
    _install.migrate(database, schema="api")
    for hint in column(conn, "select hint from api.doctor() where finding = 'excess privileges'"):
        conn.execute(hint.partition("run: ")[2])
    assert readers(conn, "api") == [f'role "{name}"']
    assert "reads without capability" in pgq(database, "doctor", "--schema", "api").out
