"""A ledger in the database.

Producers insert into `ledger.enqueued` in the enqueueing transaction, and consumers insert into
`ledger.effect`. An effect is `transactional` if it commits with the ack; only those must be unique.
"""

from psycopg.rows import namedtuple_row

TABLES = """
create schema ledger;
create table ledger.enqueued (job_id bigint);
create table ledger.effect (
  job_id bigint,
  transactional boolean default true,
  worker text,
  at timestamptz default clock_timestamp()
);
"""

TOTALS = """
select
  (select count(*) from ledger.enqueued) as jobs,
  (select count(*) from ledger.effect) as effects,
  (select count(*) from pgq_sql.dead_job) as dead,
  (select count(*) from pgq_sql.job) as unfinished,
  (select count(*) from ledger.enqueued q
    where not exists (select from ledger.effect e where e.job_id = q.job_id)
      and not exists (select from pgq_sql.dead_job d where d.id = q.job_id)
      and not exists (select from pgq_sql.job j where j.id = q.job_id)) as lost,
  (select count(*) - count(distinct job_id) from ledger.effect where transactional) as duplicated,
  (select count(*) from ledger.effect e
    where not exists (select from ledger.enqueued q where q.job_id = e.job_id)) as unrecorded
"""


def create(conn):
    conn.execute(TABLES)


def totals(conn):
    """Returns the row of TOTALS. `unrecorded` counts effects of jobs that no producer committed."""
    return conn.cursor(row_factory=namedtuple_row).execute(TOTALS).fetchone()
