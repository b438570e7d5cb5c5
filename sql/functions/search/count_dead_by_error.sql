-- count_dead_by_error: counts the latest dead jobs and dead letters by their last error.
--
-- Raises: JQ001 no such queue; as _check_bound.
create or replace function count_dead_by_error(queue text default null, bound integer default 1000)
returns table (
  origin text,
  dead_letter_queue text,
  reason text,
  pattern text,
  count bigint,
  first_dead_at timestamptz,
  last_dead_at timestamptz,
  job_id bigint,
  exact boolean
)
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return query
  select * from count_matching_by_error(
    jsonb_strip_nulls(jsonb_build_object('queue', queue)), bound);
end
$$;

comment on function count_dead_by_error is $comment$
Counts dead jobs by their last error, most frequent first.

Returns one row for each `origin`, `reason` and `pattern`. `origin` is the queue in which the jobs
died. `pattern` is the message of the last error, with `#` for ids and numbers and `<1 address>` for
an e-mail address. A status code stays, as in `HTTP 503`, and an id in its place is `<1 id>`.
`job_id` is an example. Rows with a `dead_letter_queue` count the dead letters there.

Arguments:
  queue: An origin or a dead-letter queue. Null means all queues.
  bound: How many of the latest dead jobs of each queue, and jobs of each dead-letter queue, to
    read. At least 1. At this limit, `count` is a lower bound and `exact` is false.

Errors: JQ001, 22023.

Example:
  select pgq_sql.dead_letter_job(job_id => 2, error => 'no user 42');
  select origin, count from pgq_sql.count_dead_by_error('emails') where pattern = 'no user #';
  -- emails | 1
$comment$;
