-- _cancelled_for: returns the jobs that on_dead has cancelled while they waited directly for one of
-- the given jobs, in id order.
create or replace function _cancelled_for(ids bigint[])
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  waiting constant bigint[] := array(
    select distinct w.id
    from unnest(array(select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0)) w (id)
    where not exists (select from job j where j.id = w.id offset 0));
begin
  -- Most calls end here, and so take no lock on history.
  if waiting = '{}' then
    return waiting;
  end if;
  return array(
    select w.id
    from unnest(waiting) w (id)
    where exists (
      select from done_job d
      where d.id = w.id and d.keep_until > clock and d.restore_data ? 'cause'
      offset 0)
    order by w.id);
end
$$;
