-- _begin_sweep: validates a call of sweep or sweep_queue, opens its budget and repairs schedules.
--
-- Locks:  as _forget_lost_jobs.
-- Raises: 22023 if n is null or negative; 25001 if the transaction is not READ COMMITTED.
create or replace function _begin_sweep(caller text, n integer)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  bytes_per_row constant bigint := 64::bigint * 1024;
begin
  if n is null or n < 0 then
    raise exception 'n is % but must be at least 0', coalesce(n::text, 'null')
      using errcode = '22023';
  end if;
  perform _require_read_committed(caller);
  perform _set_budget(
    jsonb_build_object('rows', n, 'bytes', greatest(n * bytes_per_row, _claim_budget_bytes())));
  perform _forget_lost_jobs();
end
$$;
