"""Describe the `--json` output of the commands by running them on a populated database."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import psycopg
import typer.main
from typer.testing import CliRunner

from pgq_sql import Client, cli

from .samples import populate
from .text import Interface

# A word in capitals is a placeholder; see NEW_JOBS and the callers of `_describe`. A line is also
# the name of its entry in the record, so add lines instead of changing them.
RUNS = """
export
version
sql
migrate --check
migrate
migrate --schema copy
import EXPORT --schema copy
grant pg_monitor observer
revoke pg_monitor observer
queues
stats
top
workers
throughput
tasks
blocked
doctor
dead
dead --by-error
jobs
jobs --count
job RETRIED
job UNREADABLE
job STEPPED
job FAILED_STEP
job OWN_RETRY
reopen FAILED_STEP ship
signal READY paid
wait DONE
create new
alter new --max-attempts 2
enqueue new
enqueue new --many PAYLOADS
subscribe t new
subscriptions
subscriptions --topic t
publish t
unsubscribe t new
pause new
resume new
suspend READY
suspend --queue new
resume-jobs READY
resume-jobs --queue new
reconfigure --queue new
promote READY
promote --queue new
reschedule READY --delay 0
reschedule --queue new --delay 0
cancel READY
cancel READY --cascade
cancel --queue new --yes
restore CANCELLED
discard-done DONE
dead-letter READY
redrive DEAD
redrive --queue scratch
redrive --queue scratch --task none
redrive --letters letters
discard DEAD
discard --queue scratch --task none --yes
unblock groups blocked
release-key mails key
groups pause new k --duration 1h
groups set-limits new k --group-limit 2
groups
groups list new
groups largest groups
groups remove-limits new k
groups resume new k
limits set l 5 --per 1s
limits pause l --duration 1h
limits
limits list
limits resume l
limits drop l
schedules add s new --cron @yearly
schedules
schedules list
schedules show s
schedules next s
schedules pause s
schedules resume s
schedules run s
schedules remove s
sweep
sweep new
purge new --yes
drop new --yes
""".strip().splitlines()

# These commands change logging and signal handlers, so each gets a process.
PROCESS_RUNS = """
worker HANDLERS --until-idle
outbox outbox --target-dsn DSN --until-idle
web --port 0
demo --limit 3
""".strip().splitlines()

ROUTER_RUNS = """
router sql SHARD0
router install SHARD0
router add-shard SHARD1 --replace
router upgrade
router shards
router grant pg_monitor observer
router place later 1
router move scratch 1
router recover
""".strip().splitlines()

NEW_JOBS = {
    "READY": "select job_id from enqueue('scratch')",
    "UNREADABLE": "select job_id from enqueue('scratch', '1e400')",
    "DEAD": "select job_id from enqueue('scratch'), dead_letter_job(job_id)",
    "CANCELLED": "select job_id from enqueue('scratch'), cancel(job_id)",
    "DONE": """select c.job_id from enqueue('scratch', priority => 9) e,
        claim('scratch', e.outcome) c, ack(c.job_id, c.token, '1')""",
    "STEPPED": "select job_id from enqueue('scratch'), signal(job_id, 'paid')",
    "FAILED_STEP": """select c.job_id from enqueue('scratch', priority => 9) e,
        claim('scratch', e.outcome) c, fail_step(c.job_id, c.token, 'ship', 1) f,
        dead_letter(c.job_id, c.token, f.outcome)""",
    "OWN_RETRY": """select c.job_id from enqueue('scratch', priority => 9) e,
        claim('scratch', e.outcome) c, save_retry_state(c.job_id, c.token, 1, '1', 'failed') s,
        dead_letter(c.job_id, c.token, s)""",
    "RETRIED": """select c.job_id from enqueue('scratch', priority => 9) e,
        claim('scratch', e.outcome) c, retry(c.job_id, c.token, 'failed', '1 hour')""",
}
"""Placeholders for the id of a new job, and the query that adds the job."""

PREPARE = """
    select create_queue('scratch', keep_done => '1 day'), create_queue('outbox');
    select create_queue('backlog', options => '{"max_backlog": 0}'), enqueue('backlog');
    select report_worker('w', '{mails}', counts => '{"mails": {"completed": 1}}')"""
# Makes `migrate` report a repair.
DAMAGE = "grant execute on function purge_queue to public"


def describe_outputs(dsn: str, runs: Sequence[str] = (*RUNS, *PROCESS_RUNS)) -> Interface:
    """Return the keys that each run prints. The database must have no queues."""
    with TemporaryDirectory() as folder, _connect(dsn) as conn, Client(dsn) as client:
        populate(conn)
        conn.execute(PREPARE)
        files = {
            "export.jsonl": "\n".join(client.export_jobs()),
            "payloads.jsonl": "1\n",
            "handlers.py": "HANDLERS = {'outbox': print}",
        }
        for name, text in files.items():
            Path(folder, name).write_text(text, encoding="utf-8")
        values = {
            "DSN": dsn,
            "EXPORT": f"{folder}/export.jsonl",
            "PAYLOADS": f"{folder}/payloads.jsonl",
            "HANDLERS": "handlers:HANDLERS",
        }
        return _describe(conn, dsn, runs, values, folder)


def describe_router_outputs(dsn: str, shard_dsns: Sequence[str]) -> Interface:
    """Return the keys that the router's commands print. The shards must have no queues."""
    with _connect(dsn) as conn:
        conn.execute("select create_queue('scratch'), enqueue('scratch')")
        values = {f"SHARD{number}": one for number, one in enumerate(shard_dsns)}
        return _describe(conn, dsn, ROUTER_RUNS, values)


def _connect(dsn: str) -> psycopg.Connection[Any]:
    return psycopg.connect(dsn, autocommit=True, options="-c search_path=pgq_sql")


def _describe(
    conn: psycopg.Connection[Any],
    dsn: str,
    runs: Sequence[str],
    values: dict[str, str],
    folder: str | None = None,
) -> Interface:
    def fill(word: str) -> str:
        if word in NEW_JOBS:
            return str(conn.execute(NEW_JOBS[word].encode()).fetchall()[0][0])
        return values.get(word, word)

    command, found = typer.main.get_command(cli.app), {}
    for run in runs:
        arguments = [*map(fill, run.split()), "--json"]
        if run == "migrate":
            conn.execute(DAMAGE)
        if run in PROCESS_RUNS:
            text = _run_in_process(dsn, arguments, folder)
        else:
            text = _run(command, dsn, arguments)
        if run == "export":
            records = map(json.loads, text.splitlines())
            keys = {key for record in records for key in _keys(record, record["type"])}
        else:
            keys = set(_keys(json.loads(text)))
        found[f"json pgq {run}"] = sorted(keys)
    return found


def _run(command: Any, dsn: str, arguments: list[str]) -> str:
    """Return the output of a command, whatever its exit code."""
    with CliRunner().isolation(env={"PGQ_DSN": dsn}) as (out, *_):
        with suppress(SystemExit):
            command.main(arguments, "pgq", standalone_mode=False)
        sys.stdout.flush()
        return out.getvalue().decode()


def _run_in_process(dsn: str, arguments: list[str], folder: str | None) -> str:
    """Return the first JSON document that a command prints, and then stop the command."""
    text = ""
    with subprocess.Popen(
        [sys.executable, "-m", "pgq_sql", *arguments],
        cwd=folder,
        env=os.environ | {"PGQ_DSN": dsn},
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        for line in process.stdout or ():
            text += line
            with suppress(ValueError):
                json.loads(text)
                break
        process.terminate()
    return text


def _keys(value: object, path: str = "") -> Iterator[str]:
    """Yield the path of every key and array element, in the notation of jq."""
    if isinstance(value, dict):
        parts = [(f"{path}.{key}", item) for key, item in value.items()]
    else:
        parts = [(f"{path or '.'}[]", item) for item in value] if isinstance(value, list) else []
    for inner, item in parts:
        yield inner
        yield from _keys(item, inner)
