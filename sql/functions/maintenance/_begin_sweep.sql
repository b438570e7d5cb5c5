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
begin
  if n is null or n < 0 then
    raise exception 'n is % but must be at least 0', coalesce(n::text, 'null')
      using errcode = '22023';
  end if;
  perform _require_read_committed(caller);
  perform set_config(_setting_name('budget'),
    jsonb_build_object('rows', n, 'bytes', 65536::bigint * greatest(n, 32))::text, true);
  perform _forget_lost_jobs();
end
$$;
