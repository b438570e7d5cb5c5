-- _register_producer: registers the transaction as a producer of a lane and returns a safe run_at.
--
-- Locks:  shared advisory locks on the lane and on its current time bucket, until the transaction
--         ends. Producers never wait for each other.
-- Raises: nothing.
-- Notes:  Jobs do not commit in run_at order, so a watermark could pass an uncommitted job and hide
--         it from claims. Watermarks therefore stop at the first locked bucket (_producer_horizon).
--         The clock is read after locking. If the bucket has ended by then, a watermark may have
--         passed it, and the loop locks the next one.
--         Only a transaction's first bucket in a lane needs a lock. A transaction-local setting
--         records it, so a rollback to a savepoint undoes both. The fast path of enqueue locks the
--         bucket of now() itself and needs no such record.
create or replace function _register_producer(lane_id bigint)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
declare
  lane_key constant bigint := _lane_lock_key(lane_id);
  known constant text := current_setting(_setting_name('lanes'), true);
  clock timestamptz := _now();
  bucket timestamptz;
begin
  if known like '%,' || lane_key || ',%' then
    return clock;
  end if;
  if coalesce(current_setting(_setting_name('timeline'), true), '') = '' then
    perform _handle_failover();
  end if;
  loop
    bucket := _time_bucket(clock);
    -- test point: producer lock
    perform
      pg_advisory_xact_lock_shared(lane_key),
      pg_advisory_xact_lock_shared(_bucket_lock_key(lane_id, bucket)),
      set_config(_setting_name('lanes'), concat(known, ',', lane_key, ','), true);
    clock := _now();
    exit when _time_bucket(clock) = bucket;
  end loop;
  return clock;
end
$$;
