-- _waiting_parent_findings: returns doctor's findings about parents whose waits keep their own
-- children from a slot of the group.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Reads 1,000 slot holders of each queue, and 100 children of each that is in a wait.
create or replace function _waiting_parent_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  select 'warning', 'child behind its parent', format('queue "%s"', q.name),
    format('job %s cannot start, because its parent %s keeps a slot of their group during a wait',
      c.id, c.parent_id),
    'Give children another group, or use wait_for_children. To let them run now, signal the '
    'parent, or raise the limit with set_group_limits.'
  from queue q
  cross join lateral (
    select child.id, child.parent_id
    from (
      select j.id, j.group_key, j.linked, j.run_at from job j
      where _queue_of(j.lane_id) = q.id and j.group_key is not null and j.turn = _turn_holds_slot()
      limit 1000
    ) p
    cross join lateral (
      select l.on_id from link l
      where p.linked and p.run_at > clock and l.job_id = p.id and l.child and l.outcome is null
      limit 100
    ) l
    cross join lateral (select j from job j where j.id = l.on_id offset 0) x
    cross join lateral (select (x.j).*) child
    where child.group_key = p.group_key and _queue_of(child.lane_id) = q.id
      and exists (select from _explain_group(q, x.j, clock) e where e.reason = 'group'
        and e.blocking_job_id = p.id and _is_in_wait(p.id))
    limit 1
  ) c
  where q.current
  order by q.name;
end
$$;
