-- _missing_follow_up_queues: returns each queue that does not exist although the on_failure of a
-- schedule or a live job names it, with one such schedule or job.
--
-- Notes:  No index has the queue, so only the newest n rows of failure_hook are read.
create or replace function _missing_follow_up_queues(n integer)
returns table (queue text, named_by text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select u.name, max(u.label)
  from (
    select o.options #>> '{on_failure,queue}', format('schedule "%s"', o.schedule)
    from schedule_option o
    where o.options ? 'on_failure'
      -- A DELETE on the view schedules leaves the options behind.
      and exists (select from schedule s where s.name = o.schedule offset 0)
    union all
    select h.on_failure ->> 'queue', format('job %s', h.job_id)
    from (select * from failure_hook k where k.job_id > 0 order by k.job_id desc limit n) h
    where exists (select from job j where j.id = h.job_id offset 0)
  ) u (name, label)
  where not exists (select from queue q where q.name = u.name collate "C" and q.current offset 0)
  group by u.name;
end
$$;
