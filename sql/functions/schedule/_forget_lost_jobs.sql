-- _forget_lost_jobs: clears the last job of each schedule, if unlogged storage has lost it.
--
-- Locks:  as _handle_failover; the rows of those schedules (SKIP LOCKED).
-- Notes:  Until then, the id behaves like that of a finished job, because no other job gets it.
create or replace function _forget_lost_jobs()
returns void
language plpgsql
volatile
set search_path from current
set jit = off
as $$
begin
  if _is_unlogged() then
    perform _handle_failover();
    update schedule s set last_job_id = null
    where s.name = any (array(
      select l.name from schedule l
      where l.last_job_id <= pg_sequence_last_value('lost_ids')
      for update skip locked));
  end if;
end
$$;
