-- _count_substates: returns the rows of count_substates.
--
-- Locks:  none.
-- Raises: JQ001 no such queue; as _check_bound.
create or replace function _count_substates(queue text, bound integer)
returns table (name text, retrying bigint, sleeping bigint, awaiting_signal bigint, exact boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  queue_ids bigint[];
begin
  perform _check_bound(bound);
  if queue is null then
    queue_ids := array(select q.id from queue q where q.current);
  else
    queue_ids := array[(_find_queue(queue)).id];
  end if;
  return query
  select (select q.name from queue q where q.id = s.queue_id and q.current),
    count(*) filter (where s.substate = 'retrying'),
    count(*) filter (where s.substate = 'sleeping'),
    count(*) filter (where s.substate = 'awaiting_signal'),
    bool_and(s.job_id is not null)
  from _scan_substates(queue_ids, bound, waits => true) s
  group by s.queue_id
  order by 1;
  if not found and queue is not null then
    return query select queue, 0::bigint, 0::bigint, 0::bigint, true;
  end if;
end
$$;
