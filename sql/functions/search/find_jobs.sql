-- find_jobs: returns a page of the jobs that match a filter, in id order.
--
-- Locks:  none.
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

- `queue`, `group_key`, `worker`, `parent_id`, `external_id`: The job has this value.
- `state`: One state or an array of states, including the substates of `count_substates`.
- `dedup_key`: The live job holds this key, or the dead, done or cancelled job had it.
- `ids`: An array of at most 1,000 job ids.
- `task`: The header of that name, or a dead letter's original one.
- `needs_task`: The job runs this task or names it in `on_failure`, and is live, dead, or cancelled
  until a redrive. Dead letters and the jobs of an outbox count as the jobs that they contain.
- `payload_has`, `headers_has`: JSON that the payload or the headers contain, tested with `@>`.
- `arguments`: An object of names and values that the payload, or a dead letter's original one, has
  at the top level or nested. Digits match a number or a string.
- `any_argument`: Such a value under any name.
- `error_has`: A substring of the last error, or of a dead letter's original error.
- `error_pattern`, `reason`: Those of a dead job or dead letter, as `count_dead_by_error` returns
  them. The empty pattern stands for null. If `state` includes `retrying`, `error_pattern` also
  selects retrying jobs, as `count_retrying_by_error` returns it. A whole message in place of the
  pattern selects only the jobs with that message.
- `older_than`, `newer_than`: An interval since the job was enqueued.
- `ended_within`: An interval since the job died, was acked or was cancelled. For a live dead
  letter, it counts from the death of its job.

Only this function also accepts the key `order`, which is `ascending` (the default) or `descending`.

Arguments:
  filter: A JSON object with any of the keys above.
  after: The last id of the previous page, or 0 for the first page. The page has greater ids, or
    lesser ones in descending order.
  n: The maximum number of rows, at least 0.

Errors: JQ001, JQ005, 22023.

Example:
  select job_id, state from pgq_sql.find_jobs('{"queue": "emails", "order": "descending"}', n => 1);
  -- 4 | done
$comment$;
