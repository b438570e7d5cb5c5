-- _producer_horizon: the instant before which no producer of a lane can still commit a job, looking at the
-- 100 ms slots from `since` on.
--
-- Locks:  exclusive advisory try-locks on the lane and on slots that are over, each let go at once.
-- Raises: nothing.
-- Notes:  A slot that is over and free is settled for good: whoever stamped a job in it has ended,
--         and _register_producer stamps none there any more. The caller reads the jobs in a later statement,
--         whose snapshot therefore has all that such producers committed. If nobody at all is open
--         in the lane, no slot need be tested.
--         At most 6,000 slots (ten minutes) a call; the next call goes on from there.
--         Using pg_snapshot_xmax instead lost 60 of 3,942 jobs, and with pg_snapshot_xmin any idle
--         transaction of the cluster stopped every mark.
create or replace function _producer_horizon(lane_id bigint, since timestamptz)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
declare
  lane_key constant bigint := _lane_lock_key(lane_id);
  current_bucket constant timestamptz := _time_bucket(_now());
  bucket timestamptz := _time_bucket(greatest(since, timestamptz '1970-01-01'));
begin
  if pg_try_advisory_lock(lane_key) and pg_advisory_unlock(lane_key) then
    return greatest(since, current_bucket);
  end if;
  for i in 1..6000 loop
    exit when bucket >= current_bucket;
    exit when not (pg_try_advisory_lock(_bucket_lock_key(lane_id, bucket))
      and pg_advisory_unlock(_bucket_lock_key(lane_id, bucket)));
    bucket := bucket + interval '100 ms';
  end loop;
  return greatest(since, bucket);
end
$$;

comment on function _producer_horizon is
  'Instant before which no open producer of the lane can add a job, from `since` on. Private.';
