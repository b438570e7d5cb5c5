-- _queue_ids: returns the ids of the current queue and of the dropped queues that have a name.
--
-- Notes:  The current queue is first, followed by the others in descending order of their last
--         version. Each branch of the union has its own partial index.
create or replace function _queue_ids(queue text)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select v.id
    from (
      select q.id, q.version, q.current
      from queue q where q.name = _queue_ids.queue collate "C" and q.current
      union all
      select q.id, q.version, q.current
      from queue q where q.name = _queue_ids.queue collate "C" and not q.current
    ) v
    group by v.id
    order by bool_or(v.current) desc, max(v.version) desc);
end
$$;
