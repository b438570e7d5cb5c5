-- _is_refunded: returns whether the expiry of this lease uses no attempt, because of announce_stop.
--
-- Notes:  The stops are counted by token, so one whose lease _lock_limit_usage has revoked counts
--         twice. A lease that reaches max_run_time is refunded too: one that was granted until its
--         deadline expires there even if its consumer was killed long before.
create or replace function _is_refunded(job_id bigint, token bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  return (
    select count(*) filter (where s.token = token) = 1 and count(*) <= _max_refunded_stops()
    from stopping_lease s
    -- A caller's token can be any number, and the subtraction must not overflow.
    where s.job_id = job_id
      and s.token between greatest(token, _max_refunded_stops() + 1) - _max_refunded_stops()
        and token
  );
end
$$;
