-- _park_backlogs: parks the backlogs of blocked groups that hide other jobs in these queues, for
-- sweep(n) or sweep_queue. It returns the queue in which it has reached a limit, if any.
--
-- Locks:  as _park_blocked_groups, up to max_batches times, and _advance_heads.
-- Notes:  Claims park too, but a consumer that is busy, or stops at an empty claim, may make too
--         few of them to keep up. One queue may use all the rows of the call, because no job behind
--         a backlog runs until all of it is parked.
create or replace function _park_backlogs(queue_ids bigint[], n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  max_batches constant integer := 30;
  max_per_group constant integer := 10 * least(n, 1000);
  write_limit constant bigint := _job_writes() + n + greatest(_renewable_rows(n), 0);
  batches integer := 0;
  target queue;
begin
  for target in
    select q.*
    from unnest(queue_ids) i (id)
    cross join lateral (select * from queue v where v.id = i.id and v.current offset 0) q
    where n > 0
      and not q.paused
      and exists (
        select from lane l
        where l.id between _first_lane(q.id) and _last_lane(q.id) and l.ordered
        offset 0)
  loop
    -- Parking costs each job two more updates, so a queue whose first jobs can run is left alone.
    while _starts_with_blocked_groups(target) loop
      exit when not _park_blocked_groups(target, max_per_group, write_limit, in_sweep => true);
      batches := batches + 1;
      if batches = max_batches or _writes_until(write_limit) = 0 then
        return target.id;
      end if;
      -- The next batch then does not read the index entries of this one.
      perform _advance_heads(target.id);
    end loop;
  end loop;
  return null;
end
$$;
