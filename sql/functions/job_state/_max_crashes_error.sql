-- _max_crashes_error: returns the error of a job whose expired lease reaches the max_crashes of its
-- queue, and otherwise null.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _max_crashes_error(job_id bigint)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  crashes integer;
  max_crashes numeric;
  lease_token bigint;
begin
  -- The row of crash_count does not yet count this lease.
  select c.crashes + 1, (
    select o.value::numeric from queue_option o
    where o.queue_id = _queue_of(j.lane_id) and o.name = 'max_crashes'), j.token
  into crashes, max_crashes, lease_token
  from crash_count c
  cross join lateral (
    select x.lane_id, x.token from job x
    where x.id = c.job_id and _crash_count_applies(x, c.token, c.attempt)
    offset 0
  ) j
  where c.job_id = _max_crashes_error.job_id;

  -- A lease is no crash if it ended at max_run_time, which has another error, or after its consumer
  -- had begun to stop.
  if crashes >= max_crashes and _expiry_errors(array[job_id]) = array[_expiry_error()]
    and not _is_stop_announced(job_id, lease_token)
  then
    return format('max_crashes reached: the lease expired %s times in a row', crashes);
  end if;
  return null;
end
$$;
