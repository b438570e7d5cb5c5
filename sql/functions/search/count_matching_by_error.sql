-- count_matching_by_error: counts the latest dead jobs and dead letters that match a filter, by
-- their last error.
--
-- Locks:  none.
-- Raises: as _count_by_error.
create or replace function count_matching_by_error(filter jsonb, bound integer default 1000)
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
  return query select * from _count_by_error(filter, bound);
end
$$;

comment on function count_matching_by_error is $comment$
Counts the dead jobs that match a filter by their last error.

Returns rows like those of `count_dead_by_error`.

Arguments:
  filter: A JSON object, as in `find_jobs`. The key `queue` selects an origin or a dead-letter
    queue.
  bound: As in `count_dead_by_error`. It limits the jobs that are read, whether or not they match.

Errors: JQ001, JQ005, 22023.

Example:
  select pgq_sql.dead_letter_job(job_id => 2, error => 'no user 42');
  select pattern, count from pgq_sql.count_matching_by_error('{"error_has": "no user"}');
  -- no user # | 1
$comment$;
