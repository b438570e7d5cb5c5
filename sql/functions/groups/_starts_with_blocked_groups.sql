-- _starts_with_blocked_groups: returns whether a queue has 1,000 due jobs, and most of the first
-- 1,000 belong to groups without a free slot.
--
-- Notes:  The result is an estimate from the 100 groups with the most jobs among them. A shorter
--         backlog is passed by one claim.
create or replace function _starts_with_blocked_groups(target queue)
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
  examined_jobs constant integer := 1000;
  examined_groups constant integer := 100;
  clock constant timestamptz := _now();
begin
  return (
    select 2 * sum(g.jobs) filter (
      where case when g.key is not null then _free_slots(target, g.key) <= 0 end) > sum(g.jobs)
    from (
      select first_jobs.key, count(*) as jobs, sum(count(*)) over () as all_jobs
      from (
        select due.group_key collate "C" as key
        from _lane_heads(target.id, clock) l
        cross join lateral (
          select j.group_key from _due_in_lane(l.id, l.head, l.head_id, clock) j
          where j.lease_until is null
          limit examined_jobs
        ) due
        limit examined_jobs
      ) first_jobs
      group by first_jobs.key
      order by count(*) desc
      limit examined_groups
    ) g
    where g.all_jobs = examined_jobs
  ) is true;
end
$$;
