"""Compare the instructions that the hot paths execute in the working tree and in a Git revision.

Each schema runs the same prepared statements in `postgres --single` under callgrind, one per
transaction. The counts do not depend on the load of the machine. The result is the lowest of a
call's counts, which leaves out the work that depends on time, such as a claim's maintenance.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from bench.compare import TREE, schema_script
from bench.harness.server import Server
from pgq_sql._db._launcher import Cluster, as_account, find_bindir

CALLS = 11
WARM_UP = 7
"""The first calls of each kind are not counted, because PostgreSQL plans them again."""
EXTERNAL_ID = "jsonb_build_object('external_id', $1::text)"

# Each call gets its number as $1. The calls of one mapping take turns. The jobs of `plain` have the
# ids from 1, and those of `group` follow them.
PHASES = (
    {"enqueue": "enqueue('plain')"},
    {"enqueue, group": "enqueue('group', group_key => ($1 % 5)::text)"},
    {"enqueue, dedup key": "enqueue('other', dedup_key => $1::text)"},
    {"enqueue, held dedup key": "enqueue('other', dedup_key => $1::text)"},
    {"enqueue, replace": "enqueue('other', dedup_key => $1::text, dedup_mode => 'replace')"},
    {"enqueue, run options": "enqueue('other', max_attempts => 3, retry_delay => '1 s')"},
    {"enqueue, external id": f"enqueue('other', options => {EXTERNAL_ID})"},
    {"enqueue_many of 100": "enqueue_many('other', array_fill('{}'::jsonb, '{100}'))"},
    {"claim": "claim('plain', 'w')", "ack": "ack($1, 1)"},
    {"claim, group": "claim('group', 'w')", "ack, group": f"ack($1 + {CALLS}, 1)"},
)
# With the real clock, a slow call can cross into the next time bucket and take the longer path.
SETUP = b"""
create or replace function pgq_sql._now() returns timestamptz return statement_timestamp();
select pgq_sql.create_queue(name, visibility_timeout => '1 hour')
from unnest('{plain,group,other}'::text[]) name;"""


def statements() -> Iterator[tuple[str | None, str]]:
    """Yield each statement with the name under which it is counted, or with None."""
    for phase in PHASES:
        yield None, "deallocate all"
        for place, call in enumerate(phase.values()):
            yield None, f"prepare s{place} (bigint) as select r is null from pgq_sql.{call} r"
        for number in range(1, CALLS + 1):
            for place, name in enumerate(phase):
                yield name if number > WARM_UP else None, f"execute s{place} ({number})"
    yield None, "select count(*) as unfinished from pgq_sql.jobs where queue <> 'other'"


def count(cluster: Cluster, database: str) -> dict[str, int]:
    """Return the fewest instructions of each call in a database of a stopped server."""
    names, script = zip(*statements(), strict=True)
    output = cluster.data / f"{database}.callgrind"
    options = "-q --tool=callgrind --dump-before=ReadyForQuery --combine-dumps=yes --dump-line=no"
    backend = [str(cluster.bindir / "postgres"), "--single", "-F", f"-D{cluster.data}", database]
    command: list[str] = ["valgrind", *options.split(), f"--callgrind-out-file={output}", *backend]
    result = subprocess.run(
        command,
        input="\n".join(script) + "\n",
        cwd=cluster.data,
        capture_output=True,
        text=True,
        check=False,
        **as_account(cluster.account),
    )
    if "ERROR" in result.stderr or 'unfinished = "0"' not in result.stdout:
        raise SystemExit(f"the calls failed or left jobs unfinished:\n{result.stderr}")
    # The first dump is the start of the backend, and the last one its shutdown.
    totals = re.findall(r"^totals: (\d+)", output.read_text(), re.MULTILINE)[1:-1]
    counts = defaultdict(list)
    for name, total in zip(names, totals, strict=True):
        if name:
            counts[name].append(int(total))
    return {name: min(values) for name, values in counts.items()}


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revision", help="a Git revision with release 0002 or later")
    revision = parser.parse_args().revision
    if not shutil.which("valgrind"):
        raise SystemExit("valgrind is not installed")
    bindir = Path(os.environ.get("PGQ_BENCH_BINDIR") or find_bindir(newest=True))
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o711)
        with Cluster(bindir, {"fsync": "off"}, data=Path(folder) / "data") as cluster:
            server = Server(cluster.uri, cluster.bindir)
            version = server.about()["server_version"]
            databases = [
                server.create((schema_script(each) + SETUP).decode()) for each in (revision, TREE)
            ]
        before, after = (count(cluster, database.name) for database in databases)
    print(f"PostgreSQL {version}, thousands of instructions per call\n")
    print(f"| Call | {revision} | Working tree | Ratio | To plain enqueue |")
    print("|---|---:|---:|---:|---:|")
    for name, new in after.items():
        counts = f"{before[name] / 1000:,.0f} | {new / 1000:,.0f}"
        print(f"| {name} | {counts} | {new / before[name]:.3f} | {new / after['enqueue']:.2f} |")


if __name__ == "__main__":
    main()
