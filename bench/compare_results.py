"""Compare the behavior of the working tree's schema with that of a Git revision.

Both schemas get the same random calls, at the same times of a simulated clock. The run fails at the
first difference in a result, a SQLSTATE or a stored row.
"""

from __future__ import annotations

import argparse
import json
import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import ExitStack
from typing import Any

import psycopg

from bench.compare import TREE, schema_script
from bench.harness.random_calls import RandomCalls, Row
from bench.harness.server import Connection, Server

SETTINGS = {"autovacuum": "off", "fsync": "off", "jit": "off", "timezone": "UTC"}
"""Autovacuum would change the positions of rows and the plans at unpredictable times."""

CLOCK = "(timestamptz '2100-01-01Z' + current_setting('compare.clock')::interval)"
XACT = "current_setting('compare.xact')::bigint"
REPLACED = {
    "return clock_timestamp();": f"return {CLOCK};",
    "statement_timestamp()": CLOCK,
    # The call remains, because it assigns a transaction id.
    "pg_current_xact_id()::text::bigint": f"(0 * pg_current_xact_id()::text::bigint + {XACT})",
    "pg_current_xact_id_if_assigned()::text::bigint": XACT,
    "pg_snapshot_xmax(pg_current_snapshot())::text::bigint": XACT,
    # The simulated clock gives a batch one time of expiry, and an index orders ties by ctid.
    "order by j.expires_at\n": "order by j.expires_at, j.id\n",
}
"""The code that depends on the time, a transaction id or a row's location, and its replacement."""

TABLES = """select relname from pg_class
    where relnamespace = 'pgq_sql'::regnamespace and relkind in ('r', 'p') and not relispartition
      and relname <> 'routine' order by 1"""
"""All tables except the list of the schema's functions."""
JOBS = "select id, token, lease_until > pgq_sql._now() from pgq_sql.job order by id"
SERVER_FINDINGS = re.compile("vacuum|bloat|snapshot|transaction|statistics")
"""The findings of doctor that depend on the server's statistics or on the real time."""
OUTCOME_COLUMNS = ("outcome", "reason", "finding", "task", "item")


def repeatable_schema(revision: str) -> str:
    """Return the script that installs a revision's schema with the replacements of REPLACED."""
    script = schema_script(revision).decode()
    for old, new in REPLACED.items():
        if old not in script:
            raise SystemExit(f"{revision}: the schema does not contain {old}")
        script = script.replace(old, new)
    return f"set compare.clock = '0'; set compare.xact = 0;\n{script}"


def literal(value: object) -> str:
    """Return an SQL literal without a type. A list becomes an array, and a dict becomes JSON."""

    def text(item: object) -> str:
        if isinstance(item, list):
            return "{" + ",".join("NULL" if x is None else json.dumps(text(x)) for x in item) + "}"
        return json.dumps(item) if isinstance(item, dict) else str(item)

    return "'" + text(value).replace("'", "''") + "'"


class Comparison:
    """Runs each statement in two databases, and exits if they differ."""

    def __init__(self, stack: ExitStack, databases: Sequence[Server], seed: int) -> None:
        self.sessions = [[stack.enter_context(db.connect()) for db in databases] for _ in range(2)]
        self.seed, self.step, self.microseconds = seed, 0, 0
        self.statement = "the installation"
        self.outcomes: Counter[tuple[str, str]] = Counter()
        for conn in self.sessions[0] + self.sessions[1]:
            # No session can release a lock while the other waits for it.
            conn.execute("set lock_timeout = '10 ms'")
        self.tables = [name for (name,) in self._query(TABLES)]
        self.checksums = " union all ".join(
            f"select '{name}', sum(hashtext(t::text)) from pgq_sql.{name} t" for name in self.tables
        )

    def advance(self, seconds: float) -> None:
        """Advance the clock."""
        self.microseconds += round(seconds * 1e6)

    def jobs(self) -> list[tuple[Any, ...]]:
        """Return the id and token of each live job, and whether it is running."""
        return self._query(JOBS)

    def call(self, function: str, *values: object, session: int = 0, **named: object) -> list[Row]:
        """Call a function, and return its rows, or none after an error. None omits an argument."""
        arguments = [literal(value) for value in values]
        arguments += [f"{name} => {literal(x)}" for name, x in named.items() if x is not None]
        source = f"pgq_sql.{function}({', '.join(arguments)})"
        result = self.run(f"select to_jsonb(r) from {source} r", session)
        self.outcomes[function, ""] += 1
        if isinstance(result, str):
            self.outcomes[function, result] += 1
            return []
        rows = [row if isinstance(row, dict) else {"outcome": row} for row in result]
        # A sweep also returns a row for each task that had no work.
        for row in (row for row in rows if row.get("count") != 0):
            outcome = next((row[name] for name in OUTCOME_COLUMNS if name in row), None)
            is_label = isinstance(outcome, str) and re.fullmatch("[a-z_ ]+", outcome)
            self.outcomes[function, str(outcome) if is_label else "rows"] += 1
        return rows

    def run(self, statement: str, session: int = 0) -> list[Any] | str:
        """Run a statement, compare the tables, and return the first column or the SQLSTATE."""
        self.step += 1
        self.microseconds += 1
        self.statement = statement
        old, new = (self._execute(conn, statement) for conn in self.sessions[session])
        self._require_equal("the result", old, new)
        old_sums, new_sums = (dict(self._rows(conn, self.checksums)) for conn in self.sessions[0])
        for table in self.tables:
            if old_sums[table] != new_sums[table]:
                query = f"select to_jsonb(t) from pgq_sql.{table} t order by 1"
                rows = ([row for (row,) in self._rows(conn, query)] for conn in self.sessions[0])
                self._require_equal(f"table {table}", *rows)
        return new

    def _execute(self, conn: Connection, statement: str) -> list[Any] | str:
        settings = f"set compare.clock = '{self.microseconds} us';"
        if conn.info.transaction_status == psycopg.pq.TransactionStatus.IDLE:
            settings += f"set compare.xact = {self.step};"
        if conn.info.transaction_status != psycopg.pq.TransactionStatus.INERROR:
            conn.execute(f"{settings} select setseed({self.step % 997 / 997})".encode())
        try:
            cursor = conn.execute(statement.encode(), prepare=False)
        except psycopg.Error as error:
            # Class 42 indicates an invalid statement, which both schemas would reject alike.
            if error.sqlstate is None or error.sqlstate.startswith("42"):
                error.add_note(f"seed {self.seed}, step {self.step}: {statement}")
                raise
            return error.sqlstate
        values = [row[0] for row in cursor] if cursor.description else []
        if "pgq_sql.doctor(" in statement:
            return [row for row in values if not SERVER_FINDINGS.search(row["finding"])]
        if "pgq_sql.wait_begin(" in statement:
            # The name of a channel contains an OID.
            return [name and re.sub(r"\d+", "", name, count=1) for name in values]
        return values

    def _rows(self, conn: Connection, query: str) -> list[Any]:
        return conn.execute(query.encode(), prepare=True).fetchall()

    def _query(self, query: str) -> list[Any]:
        # A read can prune a page, so even a read must run in both databases.
        old, new = (self._rows(conn, query) for conn in self.sessions[0])
        self._require_equal(query, old, new)
        return new

    def _require_equal(self, what: str, old: list[Any] | str, new: list[Any] | str) -> None:
        if old == new:
            return
        lines = [f"seed {self.seed}, step {self.step}: difference in {what} after", self.statement]
        for name, own, other in (("revision", old, new), (TREE, new, old)):
            if isinstance(own, str) or isinstance(other, str):
                lines.append(f"{name}: {own}")
            else:
                # If only the order differs, show all rows.
                lines.append(f"{name}: {[row for row in own if row not in other] or own}")
        raise SystemExit("\n".join(lines))


def compare(server: Server, scripts: Sequence[str], seed: int, calls: int) -> Counter[Any]:
    """Compare two schemas in new databases, and return the counts by function and outcome."""
    with ExitStack() as stack:
        databases = [stack.enter_context(server.database(script)) for script in scripts]
        comparison = Comparison(stack, databases, seed)
        RandomCalls(comparison, seed).run(calls)
        return comparison.outcomes


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revision", help="a Git revision with the same tables and public functions")
    parser.add_argument("--seeds", type=int, nargs="+", default=[1], metavar="SEED")
    parser.add_argument("--calls", type=int, default=5000, help="per seed")
    options = parser.parse_args()
    scripts = [repeatable_schema(each) for each in (options.revision, TREE)]
    counts: Counter[tuple[str, str]] = Counter()
    with Server.temporary(**SETTINGS) as server:
        for seed in options.seeds:
            counts += compare(server, scripts, seed, options.calls)
            print(f"seed {seed}: no difference", flush=True)
    outcomes = defaultdict(list)
    for (function, outcome), count in sorted(counts.items()):
        outcomes[function].append(f"{outcome or 'calls'} {count}")
    for function, parts in outcomes.items():
        print(f"{function}: {', '.join(parts)}")
    print(f"{sum(counts[function, ''] for function in outcomes)} calls without a difference")


if __name__ == "__main__":
    main()
