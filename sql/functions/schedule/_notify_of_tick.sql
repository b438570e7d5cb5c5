-- _notify_of_tick: notifies the idle consumers of a schedule's queue if its new tick is soon.
create or replace function _notify_of_tick(changed schedule)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
begin
  perform _notify_of_jobs(q.id, can_start => changed.tick_at <= clock) from queue q
  where q.name = changed.queue and q.current and changed.tick_at < clock + interval '1 minute';
end
$$;
