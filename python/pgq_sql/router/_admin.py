"""The operations of `pgq router`. Except for `shards`, `dsn` must name a router's superuser."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from psycopg import sql
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from .._db._conninfo import Connection, without_driver
from .._schema._install import SCHEMA, Unreachable, connect
from .._schema._versions import require_migrated
from ..errors import InvalidArgument, InvalidState, NotAllowed, translated
from ..models import Shard
from . import _catalog
from ._generate import generate

_CREDENTIALS = (
    *("user", "password", "passfile", "sslcert", "sslkey", "sslpassword"),
    *("scram_client_key", "scram_server_key", "oauth_client_secret"),
)


def script(shard_dsn: str, *, schema: str = SCHEMA) -> str:
    """Return the SQL that installs or upgrades a router for the release of the given shard."""
    return f"begin;\n{generate(_read(shard_dsn, schema), schema)}\ncommit;\n"


def install(dsn: str, shard_dsn: str, *, schema: str = SCHEMA) -> None:
    """Install a router and add shard 0, in one transaction. The call can be repeated."""
    statements = generate(_read(shard_dsn, schema), schema)
    with translated(), connect(dsn) as conn:
        if not conn.execute("select from pg_available_extensions where name = 'plproxy'").rowcount:
            raise InvalidState(
                "PL/Proxy is not installed on the router's server",
                hint="On Debian, install the package postgresql-VERSION-plproxy.",
            )
        conn.execute(statements.encode())
        _add(conn, shard_dsn, schema, replace=False)


def upgrade(dsn: str, *, schema: str = SCHEMA) -> str:
    """Regenerate the router for its shards' release, and return that release.

    Raises VersionMismatch if a shard has not been migrated for this package.
    """
    with _router(dsn, schema, any_release=True) as conn:
        conn.execute("select _require_owner()")
        oldest = conn.execute(
            "select _conninfo(s.number) from shard s, _on_schema_version(s.number, false) v"
            " order by v.value, s.number limit 1"
        ).fetchone()
        if oldest is None:
            raise InvalidState("the router has no shard", hint="Run `pgq router add-shard`.")
        catalog = _read(oldest[0], schema)
        conn.execute(generate(catalog, schema).encode())
        return catalog.release


def add_shard(dsn: str, shard_dsn: str, *, replace: bool = False, schema: str = SCHEMA) -> int:
    """Add a shard with its queues and return its number. `shard_dsn` names the schema's owner.

    With `replace`, change the address of the shard that has this number. If the old address still
    answers, the new one must have all of its queues.
    """
    with _router(dsn, schema) as conn:
        return _add(conn, shard_dsn, schema, replace=replace)


def place(
    dsn: str,
    queue: str,
    shard: int,
    *,
    force: bool = False,
    limit: bool = False,
    schema: str = SCHEMA,
) -> bool:
    """Route a queue name to a shard, and return whether its route changed.

    With `limit`, the name is that of a named limit. A queue or limit that exists on its current
    shard requires `force`, which leaves it there.
    """
    with _router(dsn, schema) as conn:
        function = sql.Identifier("place_limit" if limit else "place_queue")
        call = sql.SQL("select {}(%s, %s::integer, %s)").format(function)
        return conn.execute(call, [queue, shard, force]).fetchone() == (True,)


def shards(dsn: str, *, schema: str = SCHEMA) -> list[Shard]:
    """Return the shards, and whether the router can reach each as the calling role."""
    with _router(dsn, schema, any_release=True) as conn:  # shows which shards need an upgrade
        return _list_shards(conn)


def grant(
    dsn: str,
    role: str,
    capabilities: Iterable[str],
    *,
    password: str | None = None,
    schema: str = SCHEMA,
) -> list[Shard]:
    """Admit a role to the router and grant it capabilities on all current and future shards.

    The router logs in to the shards as that role, with `password` if one is given. Return the
    shards that reject this login. The grant is kept, because their settings may change later.
    """
    with _router(dsn, schema) as conn:
        for capability in capabilities:
            conn.execute("select grant_access(%s, %s)", [role, capability])
        if password is not None:
            conn.execute("select set_shard_password(%s, %s)", [role, password])
        logs_in = """select from pg_roles where rolname = %s and rolcanlogin
            and has_schema_privilege(oid, %s, 'usage') and pg_has_role(oid, 'member')"""
        if not conn.execute(logs_in, [role, schema]).rowcount:
            return []
        # The shards have committed their grants, so they already accept the role's calls.
        conn.execute(sql.SQL("set local role {}").format(sql.Identifier(role)))
        return [shard for shard in _list_shards(conn) if not shard.reachable]


def _list_shards(conn: Connection) -> list[Shard]:
    query = "select shard, conninfo, schema, reachable, schema_version, error from list_shards()"
    return [Shard(*row) for row in conn.execute(query)]


@contextmanager
def _router(dsn: str, schema: str, *, any_release: bool = False) -> Iterator[Connection]:
    with translated(), connect(dsn) as conn:
        conn.execute(_catalog.set_path(schema).encode())
        admitted = conn.execute(
            "select has_schema_privilege(n.oid, 'usage')"
            " from pg_namespace n join pg_proc p on p.pronamespace = n.oid"
            " where n.nspname = %s and p.proname = 'place_queue'",
            [schema],
        ).fetchone()
        if admitted is None:
            raise InvalidState(
                f'schema "{schema}" is not a router',
                hint="Check the connection string, or run `pgq router install`.",
            )
        if not admitted[0]:
            raise NotAllowed("the role may not use the router", hint="Run `pgq router grant`.")
        if not any_release:
            ((release,),) = conn.execute("select schema_version()").fetchall()
            require_migrated(schema, release)
        yield conn


def _connect_shard(
    shard_dsn: str, hint: str = "Check the shard's connection string."
) -> Connection:
    if not shard_dsn:
        raise InvalidArgument("the shard's connection string is empty")
    try:
        return connect(shard_dsn)
    except Unreachable as error:
        error.hint = hint
        raise


def _read(shard_dsn: str, schema: str) -> _catalog.Catalog:
    with translated(), _connect_shard(shard_dsn) as conn:
        return _catalog.read(conn, schema)


def _add(conn: Connection, shard_dsn: str, schema: str, *, replace: bool) -> int:
    with _connect_shard(shard_dsn) as shard:
        number = _catalog.read(shard, schema).shard
        # The router's server does not have this process's environment or password file.
        keys = ("host", "port", "dbname", "user", "password")
        address = {key: getattr(shard.info, key) for key in keys}
        address |= {k: v for k, v in shard.info.get_parameters().items() if k == "sslmode"}
    address |= conninfo_to_dict(without_driver(shard_dsn))
    login = {key: address.pop(key, None) or None for key in _CREDENTIALS}
    conn.execute(
        "select _add_shard(%s, %s, %s, %s)",
        [number, make_conninfo(**address), make_conninfo("", **login), replace],
    )
    return number
