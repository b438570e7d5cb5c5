-- find_jobs: returns a page of the jobs that match a filter, in id order.
--
-- Locks:  none.
-- Raises: as _check_job_filter and _page_of_jobs; 22023 for an unknown order.
create or replace function find_jobs(filter jsonb, after bigint default 0, n integer default 100)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  if jsonb_typeof(filter) = 'object' and filter ? 'order' then
    perform _check_job_filter(filter - 'order');
    if filter -> 'order' not in ('"ascending"', '"descending"') then
      raise exception 'order must be ascending or descending'
        using errcode = '22023', detail = format('order = %s', left(filter ->> 'order', 200));
    end if;
  else
    perform _check_job_filter(filter);
  end if;
  return query select * from _page_of_jobs(filter, after, n);
end
$$;

comment on function find_jobs is
  'Returns up to n rows of all_jobs that match a filter and have an id greater than `after`, in id '
  'order. The filter is a JSON object with any of these keys: queue, state (one or an array), '
  'ids (an array of at most 1,000), parent_id, external_id, '
  'error_pattern and reason (of a dead job or dead letter, as count_dead_by_error returns them; '
  'the empty pattern stands for null), '
  'task (the header of that name, or a dead letter''s original one), '
  'group_key, worker, payload_has and headers_has (tested with @>), error_has (a substring of the '
  'last error or of a dead letter''s original error), and older_than and newer_than (intervals '
  'since the enqueue). Unknown keys and null values are rejected. '
  'Only this function also accepts the key order. If it is "descending" instead of "ascending", '
  'the highest id comes first, and the ids are less than `after` unless that is 0. '
  'Errors: JQ001, JQ005, 22023.';
