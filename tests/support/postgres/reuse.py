"""Lends one database, with the sessions that `session_pool` keeps, to one test after another.

Between two tests, the rows and the application's objects are deleted, the sequences restarted and
replaced functions restored. After any other change of the catalog, or if dead rows would slow later
tests, the database is replaced by a new clone.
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

FUNCTIONS = """
    select oid, pg_get_functiondef(oid), row(proowner, proacl)::text
    from pg_proc where pronamespace = 'pgq_sql'::regnamespace and prokind = 'f'"""

DROP_APPLICATION = """
    do $$ declare name text; begin
      for name in select oid::regnamespace from pg_namespace where {is_new} and nspname !~ '^pg_'
        and nspname not in ('public', 'pgq_sql')
      loop
        execute format('drop schema %s cascade', name);
      end loop;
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
            if not self._restore_functions():
                return False
            self._conn.execute(DROP_APPLICATION.format(is_new=self._is_new))
            if self._conn.execute(self._summary, prepare=True).fetchall() == self._first_summary:
                self._conn.execute(self._delete_rows)
                self._conn.execute("select pg_stat_reset()")
                return True
        return False

    def _restore_functions(self):
        """Undo replacements. Return False if a function is new, or has other privileges."""
        for oid, definition, access in self._conn.execute(f"{FUNCTIONS} and {self._is_new}"):
            first_definition, first_access = self._functions.get(oid, (None, None))
            if access != first_access:
                return False
            if definition != first_definition:
                self._conn.execute(first_definition)
        return True

    def _describe(self):
        execute = self._conn.execute
        self._functions = {oid: rest for oid, *rest in execute(FUNCTIONS)}
        tables = execute(TABLES).fetchall()
        kept = [name for name, is_catalog, has_rows in tables if is_catalog or has_rows]
        emptied = ",".join(name for name, _, _ in tables if name not in kept)
        (restart_sequences,) = execute(RESTART_SEQUENCES).fetchone()
        self._delete_rows = DELETE_ROWS.format(tables=emptied, restart_sequences=restart_sequences)

        (transaction,) = execute("select pg_current_xact_id()::xid::text").fetchone()
        self._is_new = f"age(xmin) < age('{transaction}'::xid)"
        # The schemas of temporary tables remain after the end of their sessions.
        counted = {"pg_namespace": "nspname !~ '^pg_(toast_)?temp_'"}
        # `_restore_functions` writes to these catalogs, and has compared the functions.
        may_be_new = {"pg_proc": "pronamespace = 'pgq_sql'::regnamespace", "pg_depend": "true"}
        summaries = [
            f"select row(count(*), count(*) filter ("
            f" where {self._is_new} and not {may_be_new.get(name, 'false')}))"
            f" from {name} where {counted.get(name, 'true')}"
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
            # A test may have borrowed two clones of the template.
            if template not in self._clones and clone.reset():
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
