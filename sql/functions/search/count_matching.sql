-- count_matching: counts the jobs that match a filter.
--
-- Raises: as _check_job_filter; 22023 for a negative bound.
create or replace function count_matching(filter jsonb, bound integer default null)
returns bigint
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  perform _check_job_filter(filter);
  if bound < 0 then
    raise exception 'bound must not be negative'
      using errcode = '22023', detail = format('bound = %s', bound);
  end if;
  return (select least(count(*), bound) from _search_jobs(filter, 0, bound));
end
$$;

comment on function count_matching is $comment$
Returns the number of jobs that match a filter.

Arguments:
  filter: A JSON object, as in `find_jobs`.
  bound: The number at which to stop counting, at least 0. Null means no limit.

Errors: JQ001, JQ005, 22023.

Example:
  select pgq_sql.count_matching('{"queue": "emails", "state": ["ready", "running"]}');
  -- 2
$comment$;
