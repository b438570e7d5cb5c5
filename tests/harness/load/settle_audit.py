"""Wraps the settle functions to log each outcome and whether the lease was valid at the time."""

from psycopg.rows import namedtuple_row

SCHEMA = """
create schema audit;
create table audit.settlement (outcome text, valid_before boolean, valid_after boolean);
create function audit.is_valid(job_id bigint, token bigint) returns boolean language sql as $$
  select exists (
    select from pgq_sql.job j
    where j.id = is_valid.job_id and j.token = is_valid.token and j.lease_until > clock_timestamp())
$$;
"""

# A wrapper locks the rows first, as the wrapped function would, so that no other session can
# change a lease between the check and the call.
WRAP_BATCH = """
alter function pgq_sql.{name} set schema audit;
create function pgq_sql.{name}({arguments}) returns {result} language plpgsql as $$
#variable_conflict use_column
declare
  was_valid boolean[];
begin
  perform from pgq_sql.job j where j.id = any (job_ids) order by j.id for update;
  was_valid := array(
    select audit.is_valid(u.id, u.token)
    from unnest(job_ids, tokens) with ordinality u (id, token, n) order by u.n);
  for ordinal, job_id, outcome in
    select s.ordinal, s.job_id, s.outcome from audit.{name}({names}) s
  loop
    insert into audit.settlement
    values (outcome, was_valid[ordinal], audit.is_valid(job_id, tokens[ordinal]));
    return next;
  end loop;
end
$$;
"""

WRAP_ACK = """
alter function pgq_sql.ack set schema audit;
create function pgq_sql.ack(job_id bigint, token bigint, result jsonb default null)
returns text language plpgsql as $$
declare
  was_valid boolean;
  outcome text;
  stack text;
begin
  -- ack_many can call ack, and its own wrapper logs that outcome.
  get diagnostics stack = pg_context;
  if stack ~ 'ack_many' then
    return audit.ack(job_id, token, result);
  end if;
  perform from pgq_sql.job j where j.id = ack.job_id for update;
  was_valid := audit.is_valid(job_id, token);
  outcome := audit.ack(job_id, token, result);
  insert into audit.settlement values (outcome, was_valid, audit.is_valid(job_id, token));
  return outcome;
end
$$;
"""

SIGNATURE = """
select pg_get_function_arguments(oid), pg_get_function_result(oid),
  array_to_string(proargnames[1:pronargs], ', ')
from pg_proc where proname = %s and pronamespace = 'pgq_sql'::regnamespace
"""

TOTALS = """
select
  count(*) filter (where not valid_before and rejected) as stale_rejected,
  count(*) filter (where not valid_before and not rejected) as stale_accepted,
  count(*) filter (where valid_before and valid_after and rejected) as valid_rejected
from (select *, outcome in ('lost', 'gone') as rejected from audit.settlement) s
"""


def create(conn):
    """Moves the settle functions to the schema `audit` and installs wrappers in their place."""
    conn.execute(SCHEMA)
    for name in ("ack_many", "retry_many", "dead_letter_many", "release_many"):
        arguments, result, names = conn.execute(SIGNATURE, [name]).fetchone()
        conn.execute(WRAP_BATCH.format(name=name, arguments=arguments, result=result, names=names))
    conn.execute(WRAP_ACK)


def totals(conn):
    return conn.cursor(row_factory=namedtuple_row).execute(TOTALS).fetchone()
