"""The SQL of pgq_sql and pgmq, as pgbench scripts.

A claim that gets fewer jobs than it requested returns no row, which makes pgbench fail.
"""

from __future__ import annotations

from dataclasses import replace
from importlib.metadata import distribution
from pathlib import Path

from bench.harness.pgbench import Load
from bench.harness.server import ROOT

DOCUMENT = '{"id": 1, "t": 12345678, "to": "user@example.com", "k": "w"}'
PAYLOAD = f"'{DOCUMENT}'::jsonb"
NO_HISTORY = ", keep_done => '0'"
DEFAULTS = ", keep_done => null"
"""The settings of a queue that has the default history."""


def pgmq_file(name: str) -> str:
    """Return a file of the SQL that the pgmq package ships."""
    return distribution("pgmq").locate_file(f"pgmq/sql/{name}").read_text()


def pgmq_schema() -> str:
    """Return the script that installs pgmq with one logged queue."""
    return f"{pgmq_file('pgmq.sql')}\nselect pgmq.create('bench');"


def our_schema(settings: str = "", root: Path = ROOT) -> str:
    """Return the script that installs pgq_sql with one queue.

    Like most of its peers, the queue keeps no history, unless `settings` has `keep_done`.
    """
    if "keep_done" not in settings:
        settings += NO_HISTORY
    schema = (root / "sql/pgq_sql.sql").read_text()
    return f"{schema}\nselect pgq_sql.create_queue('bench'{settings});"


def enqueue(options: str = "") -> Load:
    """Enqueue one job."""
    return Load(our_schema, f"select job_id from pgq_sql.enqueue('bench', {PAYLOAD}{options});")


def send() -> Load:
    """Send one pgmq message."""
    return Load(pgmq_schema, f"select * from pgmq.send('bench', {PAYLOAD});")


def enqueue_many(n: int, options: str = "") -> Load:
    """Enqueue a batch."""
    call = f"pgq_sql.enqueue_many('bench', array_fill({PAYLOAD}, array[{n}]){options})"
    return Load(our_schema, f"select job_id from {call};", n)


def bare_insert(payloads: str, queue_id: int = 1, clock: str = "now()") -> str:
    """Return a statement that writes the rows of an enqueue_many into an unaltered queue."""
    return (
        "insert into pgq_sql.job (lane_id, run_at, enqueued_at, settings, payload)"
        f" select pgq_sql._lane_id({queue_id}), {clock}, {clock}, {queue_id}, unnest({payloads})"
        " returning id"
    )


def send_batch(n: int) -> Load:
    """Send a batch of pgmq messages."""
    call = f"pgmq.send_batch('bench', array_fill({PAYLOAD}, array[{n}]))"
    return Load(pgmq_schema, f"select * from {call};", n)


def claim(n: int, settings: str = "") -> Load:
    """Claim jobs and ack them in a second transaction."""
    one = r"""
        select job_id, token, payload from pgq_sql.claim('bench', 'w') \gset
        select pgq_sql.ack(:job_id, :token);"""
    many = rf"""
        select array_agg(job_id) as ids, array_agg(token) as tokens, array_agg(payload)
        from pgq_sql.claim('bench', 'w', {n}) having count(*) = {n} \gset
        select count(*) from pgq_sql.ack_many(:ids, :tokens);"""
    return Load(lambda: our_schema(settings), one if n == 1 else many, n, enqueue_many(1000))


def read(n: int, finish: str = "delete") -> Load:
    """Read pgmq messages, and delete or archive them in a second transaction."""
    one = rf"""
        select msg_id, message from pgmq.read('bench', 30, 1) \gset
        select pgmq.{finish}('bench', :msg_id::bigint);"""
    many = rf"""
        select array_agg(msg_id) as ids, array_agg(message)
        from pgmq.read('bench', 30, {n}) having count(*) = {n} \gset
        select count(*) from pgmq.{finish}('bench', :ids::bigint[]);"""
    return Load(pgmq_schema, one if n == 1 else many, n, send_batch(1000))


def settle_and_claim() -> Load:
    """Ack the previous job and claim the next one in one call."""
    script = r"""
        select job_id, token, payload
        from pgq_sql.settle_and_claim(queues => '{bench}', worker => 'w', n => 1,
          job_ids => array[:job_id]::bigint[], tokens => array[:token]::bigint[])
        where outcome = 'claimed' \gset"""
    return replace(claim(1), script=script)


def lifecycle(producer: Load, consumer: Load) -> Load:
    """Enqueue jobs and then consume them, in one session and without a backlog."""
    return replace(consumer, script=producer.script + consumer.script, fill=None, clients=1)
