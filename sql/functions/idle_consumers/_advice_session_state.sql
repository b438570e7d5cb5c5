-- _advice_session_state: returns what the session's earlier calls of wait_advice have observed.
--
-- Notes:  Times are in seconds since 1970. All columns are null before the first call.
--         * asked_at: the last call;
--         * sampled_since: the first call after a silence or after polling;
--         * polled_since: the first advice to poll after a longer time without any;
--         * polled_until: when the last advice to poll expired;
--         * waited: the total wait for the lock of NOTIFY since a call last found no waiter;
--         * counted_at, counted: the start of the current measurement of _ended_transactions;
--         * held_key, held_until: the polling lock, if the session holds it, and until when;
--         * contended_rate: the transactions per second before the session took that lock;
--         * rank_key: the rank lock, if the session holds one.
create or replace function _advice_session_state()
returns table (
  asked_at numeric,
  sampled_since numeric,
  polled_since numeric,
  polled_until numeric,
  waited numeric,
  counted_at numeric,
  counted bigint,
  held_key bigint,
  held_until numeric,
  contended_rate numeric,
  rank_key bigint
)
language sql
stable
set search_path from current
as $$
  select *
  from jsonb_to_record(
    coalesce(nullif(current_setting(_setting_name('advice'), true), ''), '{}')::jsonb
  ) s (asked_at numeric, sampled_since numeric, polled_since numeric, polled_until numeric,
    waited numeric, counted_at numeric, counted bigint, held_key bigint, held_until numeric,
    contended_rate numeric, rank_key bigint)
$$;
