-- _producer_clock: does the same as _register_producer, in a form that the planner inlines.
--
-- Locks:  as _register_producer.
-- Raises: nothing.
-- Notes:  Skips the call of _register_producer in two cases: the transaction has registered for
--         this lane only, or it has registered for none and can lock the current time bucket here.
--         The setting `lanes` is null until the session has called _register_producer, so a
--         session's first enqueue always makes that call, which also checks for a failover.
--         The argument is evaluated four times, so it should be a column or a variable.
--         Like _watermark, it relies on the search_path of the calling function.
create or replace function _producer_clock(lane_id bigint)
returns timestamptz
language sql
volatile
as $$
select case
  when case current_setting(_setting_name('lanes'), true)
    when '' then true
      -- test point: enqueue lock
      and pg_try_advisory_xact_lock_shared(_lane_lock_key(lane_id))
      and pg_try_advisory_xact_lock_shared(_bucket_lock_key(lane_id, statement_timestamp()))
      -- test point: enqueue bucket check
      and _time_bucket(_now()) = _time_bucket(statement_timestamp())
      and set_config(_setting_name('lanes'), lane_id::text, true) is not null
    when lane_id::text then true
  end then _now()
  else _register_producer(lane_id)
end
$$;
