-- _advice_observations: returns what the session's earlier calls of wait_advice have observed.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Times are in seconds since 1970. All columns are null before the first call.
--         * asked_at: the last call;
--         * sampled_since: the first call after a silence or after polling;
--         * sampling_key: the sampling lock, if the session holds it;
--         * polled_until: when the last advice to poll expired;
--         * waited: the total wait for the lock of NOTIFY since a call last found no waiter;
--         * counted_at, counted: the start of the current measurement of _ended_transactions;
--         * held_key: the polling lock, if the session holds it;
--         * contended_rate: the transactions per second before the session took that lock.
--         The planner inlines this function.
create or replace function _advice_observations()
returns table (
  asked_at numeric,
  sampled_since numeric,
  sampling_key bigint,
  polled_until numeric,
  waited numeric,
  counted_at numeric,
  counted bigint,
  held_key bigint,
  contended_rate numeric
)
language sql
stable
as $$
  select *
  from jsonb_to_record(
    coalesce(nullif(current_setting(_setting_name('advice'), true), ''), '{}')::jsonb
  ) s (asked_at numeric, sampled_since numeric, sampling_key bigint, polled_until numeric,
    waited numeric, counted_at numeric, counted bigint, held_key bigint, contended_rate numeric)
$$;
