-- blocked_groups: returns the dead jobs that block their group.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function blocked_groups()
returns table (queue text, group_key text, job_id bigint, error text, dead_at timestamptz)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return query
  select q.name, d.group_key, d.id, d.error, d.dead_at
  from queue q
  cross join lateral (select * from dead_job x where x.queue_id = q.id and x.blocks offset 0) d
  where q.current
  order by q.name, d.group_key, d.id;
end
$$;

comment on function blocked_groups is
  'Returns the dead jobs that block their group (dead_group ''block''), sorted by queue and group. '
  'Use unblock_group, redrive or discard_dead to unblock a group.';
