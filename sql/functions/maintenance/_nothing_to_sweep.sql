-- _nothing_to_sweep: returns true only if a queue has no maintenance due outside its lanes.
create or replace function _nothing_to_sweep(queue_id bigint, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  since constant timestamptz := _expiry_checked_at(queue_id, clock) - _expiry_overlap();
begin
  return exists (
    select
    from queue q
    where q.id = _nothing_to_sweep.queue_id
      and q.current
      and _side_rows_are_swept(clock)
      and not exists (
        -- The jobs of every queue count, because a claim also expires those of other queues.
        select from job j where j.expires_at between since and clock
        union all
        -- _fire_due_schedules also fires the ticks that are about to become due.
        select from schedule s where s.queue = q.name and s.due_at <= clock + interval '100 ms'
        union all
        select from dead_job d
        where d.queue_id = q.id
          and d.dead_at > (select s.dead_after from _dead_scan_start(q.id, clock) s)
          -- The limit keeps the result within the range of timestamps.
          and d.dead_at < clock - least(q.keep_dead, '2000 years')
        union all
        select from dead_purge p where p.queue_id = q.id and p.purge_at < clock
        union all
        select from dedup k
        where k.queue_id = q.id
          and k.sweep_at <= clock
          and k.sweep_at >= coalesce(
            (select m.head from _watermark(_key_cursor_id(q.id)) m where m.head <= clock),
            '-infinity')
        union all
        select from passed_over p where p.queue_id = q.id
        union all
        select from passed_producer p
        where p.lane_id between _first_lane(q.id) and _last_lane(q.id)));
end
$$;
