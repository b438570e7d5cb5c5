"""Compare the instructions that the hot paths execute in the working tree and in a Git revision.

Each schema runs the same prepared statements in `postgres --single` under callgrind, one per
transaction. The time bucket and the maintenance interval outlast the run, so the counts do not
depend on the load of the machine. The result is the lowest of a call's counts, which leaves out the
maintenance in a first claim.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from pathlib import Path

from bench.compare import TASK_OPTIONS, TREE, schema_script
from bench.harness.contenders import PAYLOAD, bare_insert
from bench.harness.server import Server
from pgq_sql._local_server._launcher import Cluster, as_account, find_bindir

CALLS = 11
WARM_UP = 7
"""The first calls of each kind are not counted, because PostgreSQL plans them again."""
FIRST = 3
"""The number of the worker's phases, whose jobs have the lowest ids."""
EXTERNAL_ID = "jsonb_build_object('external_id', $1::text)"
HUNDRED = "array_fill('{}'::jsonb, '{100}')"
ITEMS = """jsonb_build_object('items', array_fill('{"max_attempts": 3}'::jsonb, '{100}'))"""
PREVIOUS_JOB = f"array[$1 + {(7 + FIRST) * CALLS - 1}], '{{1}}'"
AS_WORKER = """max_bytes => 1000000, options => '{"next_claim": true}'"""
NO_CLAIM = "queues => '{}', worker => 'w', n => 0"
"""The arguments of settle_and_claim when a worker only settles."""
TASK = f"""enqueue('worker', {PAYLOAD}, headers => '{{"task": "send"}}')"""
NOTIFIED = """settle_and_claim('{worker}', 'w', 16, options => '{%s"defer_maintenance": true}')"""
WITH_NEXT_CLAIM = NOTIFIED % '"next_claim": true, "expect_commits": true, '


def settle(phase: int, results: str = "null") -> str:
    """Return the call with which a worker only settles a job of this phase, counted from 0."""
    lease = f"job_ids => array[$1 + {phase * CALLS}], tokens => '{{1}}'"
    return f"settle_and_claim({NO_CLAIM}, {lease}, results => {results})"


def job(phase: int) -> str:
    """Return the id and token of a call's job, from one of the phases after the worker's."""
    return f"$1 + {(FIRST + phase) * CALLS}, 1"


def batch(phase: int) -> str:
    """Return the ids and tokens of a call's 100 jobs, from one of the phases that follow those."""
    last = f"$1 * 100 + {(FIRST + 10 + phase * 100) * CALLS}"
    return f"array(select generate_series({last} - 99, {last})), array_fill(1::bigint, '{{100}}')"


# Each call gets its number as $1. The calls of one mapping take turns. Those with an empty name are
# not counted.
PHASES = (
    # The calls for one job of a worker without a backlog, in a queue with history.
    {
        "worker: enqueue": TASK,
        "worker: claim": WITH_NEXT_CLAIM,
        "worker: empty claim": WITH_NEXT_CLAIM,
        "worker: ack": "ack($1, 1)",
    },
    {
        "": TASK,
        "worker: claim without next_claim": NOTIFIED % "",
        "worker: settle": settle(1),
    },
    {"": TASK, "worker: plain claim": "claim('worker', 'w')", "worker: result": settle(2, "'{7}'")},
    {"enqueue": "enqueue('plain')"},
    {"enqueue, group": "enqueue('group', group_key => ($1 % 5)::text)"},
    {"": "enqueue('plain')"},
    {"": "enqueue('kept')"},
    {"": "enqueue('kept')"},
    {"enqueue, task options": f"enqueue('tasks', {TASK_OPTIONS})"},
    {"enqueue, headers": """enqueue('tasks', headers => '{"task": "send"}')"""},
    {"": "enqueue('tasks')"},
    {"": "enqueue('other')"},
    {"": "enqueue('plain')"},
    {"enqueue_many of 100": f"enqueue_many('plain', {HUNDRED})"},
    {"": f"enqueue_many('plain', {HUNDRED})"},
    {"": f"enqueue_many('kept', {HUNDRED})"},
    {"enqueue, dedup key": "enqueue('other', dedup_key => $1::text)"},
    {"enqueue, held dedup key": "enqueue('other', dedup_key => $1::text)"},
    {"enqueue, replace": "enqueue('other', dedup_key => $1::text, dedup_mode => 'replace')"},
    {"enqueue, run options": "enqueue('other', max_attempts => 3, retry_delay => '1 s')"},
    {"enqueue, external id": f"enqueue('other', options => {EXTERNAL_ID})"},
    {"claim": "claim('plain', 'w')", "ack": f"ack({job(0)})"},
    {"claim, group": "claim('group', 'w')", "ack, group": f"ack({job(1)})"},
    {"claim, own timeout": "claim('plain', 'w', 1, '1 min')", "": f"ack({job(2)})"},
    {"": "claim('kept', 'w')", "ack, history": f"ack({job(3)})"},
    {"": "claim('kept', 'w')", "first heartbeat": f"heartbeat({job(4)})"},
    {"later heartbeat": f"heartbeat({job(4)})", "": f"ack({job(4)})"},
    {
        "claim, task options": "claim('tasks', 'w')",
        "ack, task options": f"ack({job(5)})",
    },
    {"": "claim('tasks', 'w')", "dead_letter": f"dead_letter({job(6)})"},
    # Each call acks the job that the call before it has claimed.
    {"settle_and_claim": f"settle_and_claim('{{tasks}}', 'w', 1, {PREVIOUS_JOB}, {AS_WORKER})"},
    {"": f"ack({job(7)})"},
    {"": "claim('other', 'w')", "retry": f"retry({job(8)}, 'failed')"},
    {
        "": "claim('plain', 'w')",
        "settle_and_claim, ack only": settle(FIRST + 9),
    },
    {"claim of 100": "claim('plain', 'w', 100)", "ack_many of 100": f"ack_many({batch(0)})"},
    {"claim of 100, own timeout": "claim('plain', 'w', 100, '1 min')", "": f"ack_many({batch(1)})"},
    {"": "claim('kept', 'w', 100)", "ack_many of 100, history": f"ack_many({batch(2)})"},
    {"enqueue_many of 100, items": f"enqueue_many('other', {HUNDRED}, options => {ITEMS})"},
    {"sweep without work": "sweep()"},
    {"_sweep_lane without work": "_sweep_lane(pgq_sql._lane_id(1), 100, false)"},
)
LATER_ID = 1_000_000
"""The ids of the jobs of LATER_PHASES follow this one."""
LATER_SETTINGS = "visibility_timeout => '1 hour', keep_done => '0'"


def later_job(phase: int) -> str:
    """Return the id and token of a call's job, from one of the LATER_PHASES that enqueue."""
    return f"$1 + {LATER_ID + phase * CALLS}, 1"


# These run last and create their own queues, so that they do not affect the other counts.
LATER_PHASES = (
    {"": f"create_queue('later', {LATER_SETTINGS})"},
    {"": f"create_queue('slots', {LATER_SETTINGS}, group_limit => 3)"},
    {"": "enqueue('later', group_key => $1::text)"},
    {"": "claim('later', 'w')", "retry, group": f"retry({later_job(0)}, 'failed')"},
    {"": "purge_queue('later')"},
    {"": "enqueue('later')"},
    {"": "claim('later', 'w')", "release": f"release({later_job(1)})"},
    {"": "purge_queue('later')"},
    # In the counted calls, the group has one or two running jobs.
    {"": "enqueue('slots', group_key => ($1 % 5)::text)"},
    {"claim, several slots": "claim('slots', 'w')"},
    {"": f"ack({later_job(2)})"},
    # The first claim takes the group's slot, and a later one parks the other jobs.
    {"": "enqueue_many('later', '{1,2}', group_keys => '{a,a}')"},
    {"": "claim('later', 'w')"},
    {"ack, parked group": f"ack({later_job(3)})", "claim, parked group": "claim('later', 'w')"},
    {"": f"cancel($1 + {LATER_ID + 4 * CALLS})"},
)
# The overhead of enqueue_many depends on the payload, because it measures the length of its text.
BATCHES = {"empty objects": HUNDRED, "objects of 60 bytes": f"array_fill({PAYLOAD}, '{{100}}')"}
# Under callgrind, a call would cross into the next time bucket or run maintenance. The clock must
# keep running: if it disagrees with statement_timestamp(), every enqueue takes a slower path.
WIDENED = {"_time_bucket": ("'100 ms'", "'1000 days'"), "_maintenance_interval": ("0.05", "100000")}
"""For each function, the constant in its body and the replacement."""
SETUP = """
select pgq_sql.create_queue(name, visibility_timeout => '1 hour', keep_done => '0')
from unnest('{plain,group,other,tasks}'::text[]) name;
select pgq_sql.create_queue('kept', visibility_timeout => '1 hour', keep_done => '1 day');
select pgq_sql.create_queue('worker', visibility_timeout => '1 hour', keep_done => '7 days',
  options => '{"retry_for": "1 day", "max_crashes": 6}');"""
OTHER = 3
"""The id and version of the queue `other`."""


def widened_schema(revision: str) -> str:
    """Return the script that installs a revision's schema with the replacements of WIDENED."""
    script = schema_script(revision).decode()
    for function, (old, new) in WIDENED.items():
        constant = rf"^(create or replace function {function}\([^;]*?){re.escape(old)}"
        script, found = re.subn(constant, rf"\g<1>{new}", script, flags=re.MULTILINE)
        if found != 1:
            raise SystemExit(
                f"{revision}: expected 1 definition of {function} with {old}, but found {found}"
            )
    return script


def phases() -> Iterator[dict[str, str]]:
    """Yield the statements of each phase by name."""

    def selects(phase: dict[str, str]) -> dict[str, str]:
        return {name: f"select r is null from pgq_sql.{call} r" for name, call in phase.items()}

    yield from map(selects, PHASES)
    for kind, payloads in BATCHES.items():
        many = f"select job_id from pgq_sql.enqueue_many('other', {payloads})"
        bare = bare_insert(payloads, queue_id=OTHER, clock="pgq_sql._now()")
        yield {f"enqueue_many of 100 {kind}": many, f"bare insert of 100 {kind}": bare}
    yield {"": f"select setval('pgq_sql.job_id_seq', {LATER_ID})"}
    yield from map(selects, LATER_PHASES)


def statements(chosen: Iterable[dict[str, str]]) -> Iterator[tuple[str | None, str]]:
    """Yield each statement of the phases with the name under which it is counted, or with None."""
    for phase in chosen:
        yield None, "deallocate all"
        for place, statement in enumerate(phase.values()):
            yield None, f"prepare s{place} (bigint) as {statement}"
        for number in range(1, CALLS + 1):
            for place, name in enumerate(phase):
                yield name if number > WARM_UP else None, f"execute s{place} ({number})"


def run(cluster: Cluster, database: str, script: Iterable[str], tool: Sequence[str] = ()) -> str:
    """Run statements in a database of a stopped server, and return the output."""
    backend = [str(cluster.bindir / "postgres"), "--single", "-F", f"-D{cluster.data}", database]
    command: list[str] = [*tool, *backend]
    result = subprocess.run(
        command,
        input="\n".join(script) + "\n",
        cwd=cluster.data,
        capture_output=True,
        text=True,
        check=False,
        **as_account(cluster.account),
    )
    if result.returncode or "ERROR" in result.stderr:
        raise SystemExit(f"the calls failed:\n{result.stderr}")
    return str(result.stdout)


def instructions(cluster: Cluster, database: str, script: Iterable[str]) -> list[int]:
    """Run statements under callgrind, and return the instructions of each."""
    output = cluster.data / "callgrind.out"
    options = "-q --tool=callgrind --dump-before=ReadyForQuery --combine-dumps=yes --dump-line=no"
    run(cluster, database, script, ["valgrind", *options.split(), f"--callgrind-out-file={output}"])
    # The first dump is the start of the backend, and the last one its shutdown.
    return list(map(int, re.findall(r"^totals: (\d+)", output.read_text(), re.MULTILINE)[1:-1]))


def count(cluster: Cluster, database: str, calls: set[str]) -> dict[str, int]:
    """Return the fewest instructions of each of the calls."""
    counts = defaultdict(list)
    for is_counted, group in groupby(phases(), lambda phase: not calls.isdisjoint(phase)):
        names, script = zip(*statements(group), strict=True)
        if not is_counted:
            # Later phases need the jobs of these.
            run(cluster, database, script)
            continue
        for name, total in zip(names, instructions(cluster, database, script), strict=True):
            if name in calls:
                counts[name].append(total)
    unfinished = "select count(*) as unfinished from pgq_sql.jobs where queue <> 'other'"
    if 'unfinished = "0"' not in run(cluster, database, [unfinished]):
        raise SystemExit("the calls left jobs unfinished")
    return {name: min(values) for name, values in counts.items()}


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revision", help="a Git revision with release 0006 or later")
    names = [name for phase in phases() for name in phase if name]
    parser.add_argument(
        "--only", nargs="+", choices=names, default=names, metavar="CALL", help="; ".join(names)
    )
    options = parser.parse_args()
    # The last column compares each call with the plain enqueue.
    revision, calls = options.revision, {"enqueue", *options.only}
    schemas = [widened_schema(each) for each in (revision, TREE)]
    if not shutil.which("valgrind"):
        raise SystemExit("valgrind is not installed")
    bindir = Path(os.environ.get("PGQ_BENCH_BINDIR") or find_bindir(newest=True))
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o711)
        with Cluster(bindir, {"fsync": "off"}, data=Path(folder) / "data") as cluster:
            server = Server(cluster.uri, cluster.bindir)
            version = server.about()["server_version"]
            databases = [server.create(schema + SETUP) for schema in schemas]
        before, after = (count(cluster, database.name, calls) for database in databases)
    print(f"PostgreSQL {version}, thousands of instructions per call\n")
    print(f"| Call | {revision} | Working tree | Ratio | To plain enqueue |")
    print("|---|---:|---:|---:|---:|")
    for name, new in after.items():
        counts = f"{before[name] / 1000:,.0f} | {new / 1000:,.0f}"
        print(f"| {name} | {counts} | {new / before[name]:.3f} | {new / after['enqueue']:.2f} |")
    print()
    for kind in BATCHES:
        bare, many = f"bare insert of 100 {kind}", f"enqueue_many of 100 {kind}"
        if {bare, many} <= calls:
            ratio = after[bare] / after[many]
            print(f"A {bare} takes {ratio:.2f} of the instructions of enqueue_many.")


if __name__ == "__main__":
    main()
