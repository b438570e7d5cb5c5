-- _keep_without_cause: returns how long a queue keeps a job that on_dead has cancelled, if no
-- redrive can restore that job.
create or replace function _keep_without_cause(queue_id bigint)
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
    select case when q.keep_dead < _longest_duration() then q.keep_dead else _keep_unwanted() end
    from queue q where q.id = queue_id order by q.current desc, q.version desc limit 1);
end
$$;
