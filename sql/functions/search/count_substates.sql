-- count_substates: counts the jobs that are retrying, sleeping or awaiting a signal.
--
-- Locks:  none.
-- Raises: JQ001 no such queue; as _check_bound.
-- Notes:  The function is in SQL because PL/pgSQL rejects an argument and a result column with the
--         same name.
create or replace function count_substates(queue text default null, bound integer default 1000)
returns table (queue text, retrying bigint, sleeping bigint, awaiting_signal bigint, exact boolean)
language sql
stable
security definer
set search_path from current
as $$
  select * from _count_substates(queue, bound)
$$;

comment on function count_substates is $comment$
Counts the jobs that are retrying, sleeping or awaiting a signal.

These substates select some of the `ready` and `scheduled` jobs. A job has at most one.

- `retrying`: The job's last attempt failed or its lease expired, and it waits for the next attempt.
  A release is not an attempt, so it does not change this. A redriven job is not retrying.
- `sleeping`: The job was released until the end of a sleep.
- `awaiting_signal`: The job was released until a signal, whether or not it also sleeps.

Arguments:
  queue: The queue to count. Null means all queues that have such a job or an inexact count.
  bound: How many due jobs and how many scheduled jobs to read per priority, at least 1. Further
    jobs are found by their recorded errors and steps, for up to `bound` jobs of all queues. At both
    limits, the counts are lower bounds and `exact` is false.

Errors: JQ001, 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'timeout');
  select retrying, sleeping, exact from pgq_sql.count_substates('emails');
  -- 1 | 0 | t
$comment$;
