-- _producer_clock: does the same as _register_producer, in a form that the planner inlines.
--
-- Locks:  as _register_producer.
-- Notes:  The two common cases do not call _register_producer, which a new session would first have
--         to compile and plan.
--         The argument is evaluated several times, so it should be a column or a variable.
--         Like _watermark, it relies on the search_path of the calling function.
create or replace function _producer_clock(lane_id bigint)
returns timestamptz
language sql
volatile
as $$
select case
  when case coalesce(_registered_lanes(), _prepare_first_registration())
    -- The transaction has not registered yet. An expression has no variable in which to keep the
    -- clock, so it locks the bucket in which the statement began.
    when '' then true
      -- test point: enqueue lock
      and pg_try_advisory_xact_lock_shared(_lane_lock_key(lane_id))
      and pg_try_advisory_xact_lock_shared(_bucket_lock_key(lane_id, statement_timestamp()))
      -- If that bucket has ended, a watermark may have passed it.
      -- test point: enqueue bucket check
      and _time_bucket(_now()) = _time_bucket(statement_timestamp())
      and _set_registered_lanes(lane_id::text) is not null
    -- The transaction has registered for this lane only.
    when lane_id::text then true
  end then _now()
  -- The transaction has registered for another lane, a lock was not free, or the bucket has ended.
  else _register_producer(lane_id)
end
$$;
