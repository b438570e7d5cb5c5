"""An application that has its own objects in the schema pgq_sql."""

from support.schema import catalog

# The first argument of _settings differs from that of a function of release 0001.
OBJECTS = """
    create schema if not exists pgq_sql;
    create table pgq_sql.app_orders (id serial primary key, total numeric, note text);
    create view pgq_sql.app_totals as select total from pgq_sql.app_orders;
    create type pgq_sql.app_pair as (a integer, b integer);
    create function pgq_sql.app_vat(total numeric) returns numeric language sql return total / 5;
    create function pgq_sql.app_secret() returns integer language sql return 1;
    create procedure pgq_sql.app_close() language sql as 'select 1';
    create function pgq_sql._settings(app_tenant uuid) returns text language sql return 'x';
    comment on function pgq_sql._settings(uuid) is 'Of the application.';
    revoke all on function pgq_sql.app_secret from public;
    grant usage on schema pgq_sql to {role};
    grant select, insert, delete, update (note) on pgq_sql.app_orders to {role};
    grant update on pgq_sql.app_totals to {role} with grant option;
    grant usage on sequence pgq_sql.app_orders_id_seq to {role};
    grant execute on function pgq_sql.app_secret to {role}"""


def add_application(conn, role):
    """Create the application's objects, grant a role access, and return their description."""
    conn.execute(OBJECTS.format(role=role))
    return application(conn)


def application(conn, *, may_be_absent=False):
    """Return the definitions and privileges of the application's objects."""
    with conn.transaction(force_rollback=True):
        # The reader of the catalog expects this table.
        conn.execute("create table if not exists pgq_sql.alembic_version (version_num text)")
        found = catalog.read(conn, containing="app_")
    del found["version_table"]
    objects = {
        (section, name): value
        for section, entries in found.items()
        for name, value in entries.items()
    }
    assert objects or may_be_absent
    # A function without an access list has these privileges.
    for (section, _), value in objects.items():
        if section == "functions" and value["acl"] == ["<owner>=X/<owner>", "=X/<owner>"]:
            value["acl"] = None
    return objects
