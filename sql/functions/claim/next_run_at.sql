-- next_run_at: when the queue's next unclaimed job is due, or the next tick of a schedule.
--
-- Locks:  none.
-- Raises: JQ001 no such queue; 22023 for null.
-- Notes:  For a consumer that wants to sleep until then. Leases that may run out earlier are not
--         counted: claims find those by polling. Jobs waiting at infinity are not due, and
--         nothing is while the queue is paused. Nor does a job count that was given back and whose
--         group waits for another one.
create or replace function next_run_at(queue text)
returns timestamptz
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := _find_queue(queue);
  clock constant timestamptz := _now();
begin
  return least(_next_due(target), (
    select min(first_job.run_at)
    from lane l
    left join _watermark(l.id) m on m.head <= clock
    cross join lateral (
      select j.run_at
      from job j
      where j.lane_id = l.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at < 'infinity'
        and j.lease_until is null
        and (j.turn is distinct from _turn_holds_slot()
          or j.run_at > clock
          or not _blocked_in_group(j))
      order by j.run_at, j.id
      limit 1
    ) first_job
    where l.id between _first_lane(target.id) and _last_lane(target.id)
      and not target.paused
  ));
end
$$;

comment on function next_run_at is
  'When the queue''s next unclaimed job is due, or its schedules make one: a past instant if one '
  'is ready, null if there is none or the queue is paused. Errors: JQ001, 22023.';
