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

comment on function count_matching_by_error is
  'Like count_dead_by_error, but counts only the jobs that match a filter; see find_jobs. The key '
  'queue selects an origin or a dead-letter queue. `bound` limits the jobs that are read, whether '
  'or not they match. Errors: JQ001, JQ005, 22023.';
