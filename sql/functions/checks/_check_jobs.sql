-- _check_jobs: raises the error of _check_job for the first invalid item of a batch.
--
-- Raises: JQ007, 22023; DETAIL names the item.
create or replace function _check_jobs(
  target queue,
  payloads jsonb[],
  headers jsonb[],
  priorities integer[],
  delays interval[],
  run_ats timestamptz[]
)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  invalid record;
  detail text;
  hint text;
begin
  select * into invalid
  from unnest(payloads, headers, priorities, delays, run_ats)
    with ordinality u (payload, headers, priority, delay, run_at, ordinal)
  where not _is_valid_job(
    u.payload, u.headers, u.priority, u.delay, u.run_at, target.max_payload, _now())
  order by u.ordinal
  limit 1;
  if not found then
    return;
  end if;
  begin
    perform _check_job(target, invalid.payload, invalid.headers, coalesce(invalid.priority, 0),
      invalid.delay, invalid.run_at);
  exception when others then
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception '%', sqlerrm
      using errcode = sqlstate, hint = hint, datatype = invalid.ordinal,
        detail = concat_ws(': ', format('item %s', invalid.ordinal), nullif(detail, ''));
  end;
end
$$;
