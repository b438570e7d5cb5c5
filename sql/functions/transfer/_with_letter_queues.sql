-- _with_letter_queues: returns the given queues and, recursively, every dead-letter queue that they
-- have had.
create or replace function _with_letter_queues(queue_ids bigint[])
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
    with recursive needed (id) as (
      select unnest(queue_ids)
      union
      select q.dead_letter_queue_id
      from needed n, lateral (select * from queue v where v.id = n.id offset 0) q
      where q.dead_letter_queue_id is not null
    )
    table needed);
end
$$;
