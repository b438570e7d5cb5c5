-- _producer_horizon: returns the time before which no producer of a lane can still commit a job.
-- Time buckets before `since` are ignored.
--
-- Locks:  tries the advisory locks of the lane and of past buckets, and releases each at once.
-- Notes:  The caller must read jobs in a later statement to see all commits before that time.
--         Transaction ids cannot replace these locks. pg_snapshot_xmax misses open producers, and
--         with pg_snapshot_xmin an unrelated open transaction stops every watermark.
create or replace function _producer_horizon(lane_id bigint, since timestamptz)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
declare
  current_bucket constant timestamptz := _time_bucket(_now());
  bucket timestamptz := _time_bucket(greatest(since, timestamptz '1970-01-01'));
begin
  if _no_open_producer(lane_id) then
    return greatest(since, current_bucket);
  end if;
  -- If this call does not reach the current bucket, the next continues from there.
  for i in 1.._max_tested_buckets() loop
    exit when bucket >= current_bucket;
    -- A past bucket whose lock is free is final: its producers have ended, and _register_producer
    -- admits no new ones.
    exit when not _bucket_is_free(lane_id, bucket);
    bucket := bucket + interval '100 ms';
  end loop;
  return greatest(since, bucket);
end
$$;
