-- find_jobs: returns a page of the jobs that match a filter, in id order.
--
-- Raises: as _check_job_filter and _page_of_jobs; 22023 for an unknown order.
-- Notes:  The dashboard bounds a call with the private key `_max_reads`; see _page_of_jobs.
create or replace function find_jobs(filter jsonb, after bigint default 0, n integer default 100)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  perform _check_job_filter(_without_key(_without_key(filter, 'order'), '_max_reads'));
  if filter -> 'order' not in ('"ascending"', '"descending"') then
    raise exception 'order must be ascending or descending'
      using errcode = '22023', detail = format('order = %s', left(filter ->> 'order', 200));
  end if;
  return query select * from _page_of_jobs(filter, after, n);
end
$$;

comment on function find_jobs is $comment$
Returns a page of the rows of `all_jobs` that match a filter, in id order.

A job matches if it meets every key of the filter. Unknown keys and null values are rejected.
"Filters" in the manual describes the keys.

Only this function also accepts the key `order`, which is `ascending` (the default) or `descending`.

Arguments:
  filter: A JSON object with any of those keys.
  after: The last id of the previous page, or 0 for the first page. The page has greater ids, or
    lesser ones in descending order.
  n: The maximum number of rows, at least 0.

Errors: JQ001, JQ005, 22023.

Example:
  select job_id, state from pgq_sql.find_jobs('{"queue": "emails", "order": "descending"}', n => 1);
  -- 4 | done
$comment$;
