-- next_run_at: returns when a queue's next unclaimed job or schedule tick is due.
--
-- Locks:  none.
-- Raises: JQ001 if the queue does not exist; 22023 if it is null.
-- Notes:  An idle consumer can sleep until then, but must still poll for expired leases. Parked and
--         suspended jobs are ignored, as are those for which _blocked_in_group is true.
--         A wait without a deadline ends the search in its lane, which keeps the work bounded.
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
  if target.paused then
    return nullif(_pause_end(target.id), 'infinity');
  end if;
  return least(_next_due(target), (
    select min(first_job.run_at)
    from lane l
    left join _watermark(l.id) m on m.head <= clock
    cross join lateral (
      select j.id, j.run_at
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
      and case when first_job.run_at < clock + interval '50 years' then true
        else not exists (
          select from _open_waits(first_job.id) w
          where w.deadline is null and _is_due_by_wait(first_job.run_at, w.created_at, null)) end
  ));
end
$$;

comment on function next_run_at is $comment$
Returns when a queue's next unclaimed job or schedule tick is due.

The time is in the past if a job is ready. It is null if nothing is pending. For a paused queue, it
is the end of the pause, or null if that has none.

A job that waits for a signal without a deadline does not count, nor do jobs of its priority that
are scheduled more than 100 years after its wait began.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.next_run_at(queue => 'emails');
$comment$;
