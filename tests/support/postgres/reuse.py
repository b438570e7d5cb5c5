"""Lends one database, with the sessions that `session_pool` keeps, to one test after another.

Between two tests, the rows are deleted and the sequences restarted. The database is replaced by a
new clone if a test has changed the schema, or has written so much that dead rows would slow others.
"""

import socket
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from pathlib import Path

import psycopg

from support.fixtures import no_session_left
from support.postgres import session_pool

PREFIX = "pgq_reused"

MAX_BYTES = 2_000_000
"""The size of all tables above which the database is replaced."""

TABLES = """
    select oid::regclass::text, relnamespace = 'pg_catalog'::regnamespace, pg_relation_size(oid) > 0
    from pg_class
    where relkind = 'r' and not relisshared
      and relnamespace in ('pg_catalog'::regnamespace, 'pgq_sql'::regnamespace)"""

RESTART_SEQUENCES = """
    select string_agg(format('setval(%s, %s, %L)', seqrelid,
      coalesce(pg_sequence_last_value(seqrelid), seqstart),
      pg_sequence_last_value(seqrelid) is not null), ', ')
    from pg_sequence"""

DROP_APPLICATION = """
    do $$ declare name text; begin
      for name in
        select oid::regclass from pg_class
        where relnamespace = 'public'::regnamespace and relkind = 'r'
      loop
        execute format('drop table if exists %s cascade', name);
      end loop;
      for name in
        select oid::regprocedure from pg_proc where pronamespace = 'public'::regnamespace
      loop
        execute format('drop routine if exists %s cascade', name);
      end loop;
    end $$"""

# TRUNCATE and VACUUM would invalidate the plans of the sessions.
DELETE_ROWS = """
    do $$ declare name regclass; begin
      foreach name in array '{{{tables}}}'::regclass[] loop
        if pg_relation_size(name) > 0 then
          execute format('delete from %s', name);
        end if;
      end loop;
      perform {restart_sequences}, pg_stat_force_next_flush();
    end $$"""


class Clone:
    """A clone of a template, which can be returned to its first state."""

    def __init__(self, server, template):
        with ExitStack() as stack:
            self.name = stack.enter_context(server.database(template, prefix=PREFIX))
            self._conn = stack.enter_context(closing(server.admin(self.name)))
            self._conn.execute(f"set application_name = '{session_pool.IDLE}'")
            self._conn.execute("set session_replication_role = replica")  # skips the foreign keys
            self._describe()
            self.close = stack.pop_all().close

    def reset(self):
        """Undo what a test has done, and return whether that was possible."""
        with suppress(psycopg.Error):
            self._conn.execute(DROP_APPLICATION)
            if self._conn.execute(self._summary, prepare=True).fetchall() == self._first_summary:
                self._conn.execute(self._delete_rows)
                self._conn.execute("select pg_stat_reset()")
                return True
        return False

    def _describe(self):
        execute = self._conn.execute
        tables = execute(TABLES).fetchall()
        kept = [name for name, is_catalog, has_rows in tables if is_catalog or has_rows]
        emptied = ",".join(name for name, _, _ in tables if name not in kept)
        (restart_sequences,) = execute(RESTART_SEQUENCES).fetchone()
        self._delete_rows = DELETE_ROWS.format(tables=emptied, restart_sequences=restart_sequences)

        (transaction,) = execute("select pg_current_xact_id()::xid::text").fetchone()
        is_new = f"age(xmin) < age('{transaction}'::xid)"
        # The schemas of temporary tables remain after the end of their sessions.
        conditions = {"pg_namespace": "nspname !~ '^pg_(toast_)?temp_'"}
        summaries = [
            f"select row(count(*), count(*) filter (where {is_new})) from {name}"
            f" where {conditions.get(name, 'true')}"
            for name in kept
        ]
        summaries += [
            # ANALYZE and VACUUM update pg_class in place.
            "select row(sum(reltuples::bigint)) from pg_class",
            "select row(xmin) from pg_database where datname = current_database()",
            "select row(count(*)) from pg_db_role_setting",
            f"select row(sum(pg_relation_size(name)) < {MAX_BYTES})"
            f" from unnest('{{{emptied}}}'::regclass[]) name",
        ]
        self._summary = "select " + ", ".join(f"({one})::text" for one in summaries)
        self._first_summary = execute(self._summary, prepare=True).fetchall()


class Lender:
    """Keeps one `Clone` of each template."""

    def __init__(self, server, pool, port):
        self._server, self._pool = server, pool
        self._through_pool = replace(server, port=port)
        self._clones = {}

    @contextmanager
    def lend(self, template):
        """Yield the owner's URI of a database that is like a new clone of the template."""
        clone = self._clones.pop(template, None) or Clone(self._server, template)
        with ExitStack() as stack:
            stack.callback(clone.close)
            self._pool.stdin.write(b"\n")
            self._pool.stdout.readline()
            yield self._through_pool.dsn(clone.name, self._server.owner)
            no_session_left(self._server, clone.name)
            if clone.reset():
                self._clones[template] = clone
                stack.pop_all()

    def close(self):
        for clone in self._clones.values():
            clone.close()


@contextmanager
def lender_for(server):
    """Start the pool beside the socket of a temporary server, and yield a `Lender`."""
    port = server.port - 1
    path, server_path = (Path(server.host, f".s.PGSQL.{one}") for one in (port, server.port))
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        path.chmod(0o777)  # Like the server's socket, it is protected by its directory.
        listener.listen()
        descriptor = listener.fileno()
        arguments = (str(descriptor), server_path, PREFIX, server.owner, server.user)
        pool = subprocess.Popen(
            [sys.executable, "-I", session_pool.__file__, *arguments],
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            pass_fds=[descriptor],
            start_new_session=True,  # After Ctrl-C, the fixtures still need their connections.
        )
    with pool, closing(Lender(server, pool, port)) as lender:
        try:
            yield lender
        finally:
            pool.kill()  # A fork of this process may still hold its input open.
