-- _first_due_at: returns one row with the result of next_run_at for a queue that is not paused.
--
-- Notes:  Parked and suspended jobs are ignored, as are those for which _blocked_in_group is true.
--         A wait without a deadline ends the search in its lane, which keeps the work bounded.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _first_due_at(target queue, clock timestamptz)
returns setof timestamptz
language sql
stable
as $$
  select least((
    select s.due_at from schedule s
    where s.queue = target.name and s.due_at < 'infinity'
    order by s.due_at
    limit 1
  ), (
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
        else not _waits_without_deadline(first_job.id, first_job.run_at) end
  ))
$$;
