"""doctor() reports privileges that no capability gives, and its hint removes exactly those."""

import pytest
from psycopg import sql
from psycopg.conninfo import conninfo_to_dict

FOUND = """
    select severity, subject, detail, hint from pgq_sql.doctor()
    where finding = 'excess privileges'"""
# The part of doctor that has these findings takes half as long.
FOUND_DIRECTLY = FOUND.replace("doctor()", "_privilege_findings()")
PRIVILEGES = """
    select 'p', oid, x.* from pg_proc, aclexplode(proacl) x
    where pronamespace = 'pgq_sql'::regnamespace
    union select 'c', oid, x.* from pg_class, aclexplode(relacl) x
    where relnamespace = 'pgq_sql'::regnamespace and x.grantee <> relowner
    union select attname, attrelid, x.* from pg_attribute, aclexplode(attacl) x
    union select 'n', oid, x.* from pg_namespace, aclexplode(nspacl) x where x.grantee <> nspowner
    union select 'd', oid, x.* from pg_default_acl, aclexplode(defaclacl) x"""
READS = """
    grant usage on schema pgq_sql to {0};
    grant select on all tables in schema pgq_sql to {0};
    grant select on all sequences in schema pgq_sql to {0};
    grant select (payload) on pgq_sql.job to {0};
    alter default privileges in schema pgq_sql grant select on tables to {0}"""
DEFAULT = "alter default privileges in schema pgq_sql grant"
EXCESS = {
    "grant all on all tables in schema pgq_sql": "tables",
    "grant delete on pgq_sql.job": "1 table",
    "grant update on pgq_sql.jobs": "1 table",
    "grant update (payload, headers) on pgq_sql.job": "2 columns",
    "grant usage on all sequences in schema pgq_sql": "sequence",
    "grant create on schema pgq_sql": "the schema",
    "grant execute on function pgq_sql._apply_grants": "1 function",
    f"{DEFAULT} all on tables": "future objects",
    f"{DEFAULT} usage on sequences": "future objects",
    f"{DEFAULT} execute on functions": "future objects",
}


@pytest.fixture
def name(role):
    return conninfo_to_dict(role())["user"]


def privileges(conn):
    return set(conn.execute(PRIVILEGES))


def follow_hint(conn, query=FOUND):
    """Run the hint of the only finding, and return its subject and detail."""
    ((severity, subject, detail, hint),) = conn.execute(query)
    assert severity == "warning"
    assert len(hint) < 2000
    conn.execute(hint.partition("run: ")[2])
    return subject, detail


def repair(conn):
    """Like `follow_hint`, and check that no finding remains."""
    found = follow_hint(conn)
    assert conn.execute(FOUND).fetchall() == []
    return found


@pytest.mark.parametrize("public", [False, True], ids=["role", "PUBLIC"])
def test_the_hint_removes_each_kind_of_excess_and_keeps_reads(conn, name, public):
    grantee = "public" if public else name
    conn.execute("select pgq_sql.grant_access(%s, 'producer')", [name])
    conn.execute(READS.format(grantee))
    before = privileges(conn)

    for grant, objects in EXCESS.items():
        conn.execute(f"{grant} to {grantee}")
        subject, detail = follow_hint(conn, FOUND_DIRECTLY)
        assert subject == ("PUBLIC" if public else f'role "{name}"')
        assert objects in detail
        assert privileges(conn) == before, grant
    # Each hint has restored the same privileges, so one check covers them all.
    assert conn.execute(FOUND_DIRECTLY).fetchall() == []


@pytest.mark.parametrize("capability", [None, "producer", "admin"])
def test_all_functions(conn, name, capability):
    if capability:
        conn.execute("select pgq_sql.grant_access(%s, %s)", [name, capability])
    before = privileges(conn)
    conn.execute(f"grant all on all routines in schema pgq_sql to {name}")

    ((*_, hint),) = conn.execute(FOUND)
    conn.execute(hint.partition("run: ")[2])

    assert privileges(conn) == before


def test_one_function_among_allowed_ones(conn, name):
    conn.execute(f"grant execute on function pgq_sql.get_job, pgq_sql._now to {name}")
    assert conn.execute(FOUND).fetchall() == []
    before = privileges(conn)
    conn.execute(f"grant execute on function pgq_sql.purge_queue to {name}")

    assert repair(conn)[1] == "no capability gives its privileges on 1 function"
    assert privileges(conn) == before


@pytest.mark.parametrize(
    "call", ["_finish_release()", "repair()", "grant_access('{}', 'producer')"]
)
def test_grants_on_columns_are_revoked_except_reads(conn, name, call):
    conn.execute("select pgq_sql.grant_access(%s, 'producer')", [name])
    conn.execute(READS.format(name))
    before = privileges(conn)
    conn.execute(f"grant update (payload, headers), insert (id) on pgq_sql.job to {name}, public")

    conn.execute(f"select pgq_sql.{call.format(name)}")

    assert privileges(conn) == before


@pytest.mark.parametrize("promotion", ["alter role {} superuser", "grant {owner} to {}"])
def test_a_role_with_the_privileges_of_the_owner_is_not_reported(conn, admin, name, promotion):
    conn.execute(f"grant all on all tables in schema pgq_sql to {name}")
    assert len(conn.execute(FOUND).fetchall()) == 1

    admin.execute(promotion.format(name, owner=conn.info.user))

    assert conn.execute(FOUND).fetchall() == []


def test_a_grant_option(conn, name):
    conn.execute("select pgq_sql.grant_access(%s, 'producer')", [name])
    before = privileges(conn)
    conn.execute(f"grant execute on function pgq_sql.enqueue to {name} with grant option")

    repair(conn)

    assert privileges(conn) == before


def test_a_renamed_role_keeps_its_capabilities_and_is_quoted(conn, admin, name):
    conn.execute("select pgq_sql.grant_access(%s, 'worker')", [name])
    unusual = f"{name} \"A'; %s :x \\q"
    rename = sql.SQL("alter role {} rename to {}")
    admin.execute(rename.format(sql.Identifier(name), sql.Identifier(unusual)))
    try:
        assert conn.execute(FOUND).fetchall() == []
        conn.execute(sql.SQL("grant delete on pgq_sql.job to {}").format(sql.Identifier(unusual)))
        assert repair(conn)[0] == f'role "{unusual}"'
    finally:
        admin.execute(rename.format(sql.Identifier(unusual), sql.Identifier(name)))


def test_defaults_for_all_schemas_do_not_outlast_a_migration(conn, name):
    conn.execute(f"alter default privileges grant all on tables to {name}")
    assert conn.execute(FOUND).fetchall() == []
    conn.execute("create table pgq_sql.added (); select pgq_sql._finish_release()")

    assert conn.execute(FOUND).fetchall() == []


def test_functions_open_to_public_are_reported_once(conn):
    conn.execute("grant execute on all functions in schema pgq_sql to public")

    findings = conn.execute("select finding from pgq_sql.doctor() where subject !~ '^pid'")
    assert {"functions open to PUBLIC", "excess privileges"} & {row[0] for row in findings} == {
        "functions open to PUBLIC"
    }
