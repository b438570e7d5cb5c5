-- _register_producer: registers the transaction as a producer of a lane and returns a safe run_at.
--
-- Locks:  shared advisory locks on the lane and on its current time bucket, until the transaction
--         ends. Producers never wait for each other.
-- Notes:  Jobs do not commit in run_at order, so a watermark could pass an uncommitted job and hide
--         it from claims. Watermarks therefore stop at the first locked bucket (_producer_horizon).
create or replace function _register_producer(lane_id bigint)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
declare
  known constant text[] := string_to_array(_registered_lanes(), ',');
  -- Registering for all lanes bounds the locks of a large transaction. A smaller one delays only
  -- the watermarks of its own lanes.
  lane constant bigint := case when cardinality(known) >= 16 then _all_lanes() else lane_id end;
  clock timestamptz := _now();
  bucket timestamptz;
begin
  -- The lock on the transaction's first bucket in a lane also protects its later jobs.
  if known && array[lane_id::text, _all_lanes()::text] then
    return clock;
  end if;
  -- After a failover, the server could issue the job ids of lost commits again.
  if not _failover_is_checked() then
    perform _handle_failover();
  end if;
  loop
    bucket := _time_bucket(clock);
    -- test point: producer lock
    perform
      pg_advisory_xact_lock_shared(_lane_lock_key(lane)),
      pg_advisory_xact_lock_shared(_bucket_lock_key(lane, bucket)),
      _set_registered_lanes(array_to_string(known || lane::text, ','));
    -- If the bucket ended before it was locked, a watermark may have passed it.
    clock := _now();
    exit when _time_bucket(clock) = bucket;
  end loop;
  return clock;
end
$$;
