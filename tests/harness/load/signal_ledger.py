"""The jobs and signals of the signals scenario, their records, and the checks of those records.

Each record commits with the call that it describes, so a crash keeps both or neither.
"""

import random

from psycopg.types.json import Jsonb

from harness.load.actors import QUICK_RETRIES, create_queue
from harness.load.signal_handlers import SIGNAL, STEP_AFTER_WAIT, STEPS
from support.postgres.servers import Connection
from support.postgres.sql import scalar

TABLES = """
create schema ledger;
create table ledger.job (job_id bigint primary key, timing text not null);
create table ledger.unsent (like ledger.job including all);
create table ledger.signal (job_id bigint not null, value text not null, outcome text not null);
create table ledger.step (
  job_id bigint not null, step integer not null, input text,
  output text not null default gen_random_uuid());
"""

HAS_ROW = "exists (select from pgq_sql.job_step s where s.job_id = u.job_id and {})"
TIMINGS = {
    "at once": (None, "true"),
    "as the wait begins": (None, HAS_ROW.format(f"s.name = 'step {STEP_AFTER_WAIT - 2}'")),
    "during the wait": (None, HAS_ROW.format("s.signal is not null")),
    "at the deadline": (0.2, HAS_ROW.format("s.deadline < now()")),
    "after the timeout": (0.2, HAS_ROW.format("s.outcome = 'timed out'")),
}
"""The timeout of a job's first wait in seconds, and the condition for sending its signal."""

DUE = " ".join(f"when '{timing}' then {condition}" for timing, (_, condition) in TIMINGS.items())
TAKE_UNSENT = f"""
    delete from ledger.unsent where job_id = (
      select job_id from ledger.unsent u where case timing {DUE} end
      order by job_id limit 1 for update skip locked)
    returning job_id
"""
SEND = """
    insert into ledger.signal
    select %(id)s, v, pgq_sql.signal(%(id)s, %(name)s, to_jsonb(v))
    from cast(gen_random_uuid() as text) v
"""

ACCEPTED = "(select * from ledger.signal where outcome in ('stored', 'delivered'))"
RECEIVED = f"""(
    select job_id, split_part(input, ' ', 2) as value
    from ledger.step where step = {STEP_AFTER_WAIT})"""
FINISHED = """(
    select job_id from ledger.job
    except select id from pgq_sql.job except select id from pgq_sql.dead_job)"""

FIGURES = {
    "jobs": "select from ledger.job",
    "step effects": "select from ledger.step",
    "signals stored for a later wait": "select from ledger.signal where outcome = 'stored'",
    "signals delivered to a wait": "select from ledger.signal where outcome = 'delivered'",
    "second signals refused": "select from ledger.signal where outcome = 'duplicate'",
}
VIOLATIONS = {
    "step effects lost": f"""
        select job_id, step from {FINISHED} f, generate_series(1, {len(STEPS)}) step
        except select job_id, step from ledger.step""",
    "step effects repeated": """
        select job_id, step from ledger.step group by 1, 2 having count(*) > 1""",
    "step results changed by a replay": """
        select job_id, step - 1, split_part(input, ' ', 1) from ledger.step where step > 1
        except select job_id, step, output from ledger.step""",
    "signals lost or wrong": f"""
        select job_id, a.value, r.value
        from {ACCEPTED} a full join {RECEIVED} r using (job_id)
        where a.value is distinct from r.value""",
    "jobs left waiting": "select job_id, state, run_at from pgq_sql.jobs",
    "jobs that died": "select id, reason from pgq_sql.dead_job",
}


def prepare(conn: Connection, lease: float) -> None:
    conn.execute(TABLES)
    create_queue(conn, "q", lease, **QUICK_RETRIES)


def enqueue(conn: Connection, timings: list[str]) -> None:
    """Enqueues a job for each of the TIMINGS given."""
    with conn.transaction():
        for timing in timings:
            conn.execute(
                "with recorded as ("
                "  insert into ledger.job select job_id, %s"
                "  from pgq_sql.enqueue('q', %s, headers => %s)"
                "  returning *)"
                " insert into ledger.unsent table recorded",
                [timing, Jsonb({"timeout": TIMINGS[timing][0]}), Jsonb({"task": "run_in_child"})],
            )


def send_signal(conn: Connection, rng: random.Random) -> bool:
    """Signals a job if one is due. Some signals are rolled back or followed by another."""
    rolls_back = rng.random() < 0.1
    with conn.transaction(force_rollback=rolls_back):
        job_id = scalar(conn, TAKE_UNSENT)
        if job_id is None:
            return False
        arguments = {"id": job_id, "name": SIGNAL}
        conn.execute(SEND, arguments)
    if not rolls_back and rng.random() < 0.1:
        conn.execute(SEND, arguments)
    return True


def figures(conn: Connection) -> dict[str, int]:
    return {label: conn.execute(query.encode()).rowcount for label, query in FIGURES.items()}


def violations(conn: Connection) -> dict[str, list[tuple[object, ...]]]:
    """Returns the offending rows of each check."""
    return {label: conn.execute(query.encode()).fetchall() for label, query in VIOLATIONS.items()}
