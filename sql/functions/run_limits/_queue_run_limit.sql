-- _queue_run_limit: returns the max_run_time of a queue, or null.
create or replace function _queue_run_limit(queue_id bigint)
returns interval
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select _fixed_interval((o.value #>> '{}')::interval)
    from queue_option o
    where o.queue_id = _queue_run_limit.queue_id and o.name = 'max_run_time');
end
$$;
