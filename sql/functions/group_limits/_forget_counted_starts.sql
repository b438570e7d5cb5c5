-- _forget_counted_starts: forgets the starts that count towards the rate limit of a live job's
-- group, or else towards the rate limit and named limits of its queue.
--
-- Locks:  those rows of group_throttle, or of throttle and limit_usage.
-- Notes:  Only the test helpers of the Python package call this.
create or replace function _forget_counted_starts(job_id bigint, of_group boolean)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if of_group then
    delete from group_throttle t
    using job j
    where j.id = job_id and t.queue_id = _queue_of(j.lane_id) and t.group_key = j.group_key;
  else
    -- The row stays, because it also has the usage of max_running.
    update throttle t
    set counted_until = '{}', counted = '{}'
    from job j
    where j.id = job_id and t.queue_id = _queue_of(j.lane_id);
    delete from limit_usage u
    where u.name = any ((
      select l.names from job j, _queue_limits(_queue_of(j.lane_id)) l (names) where j.id = job_id
    )::text[]);
  end if;
end
$$;
