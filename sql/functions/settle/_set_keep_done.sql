-- _set_keep_done: overrides the history retention of jobs that are about to be acked.
--
-- Locks:  as _lock_batch.
-- Raises: 22023 for a null job id or token, arrays of different lengths, or an invalid duration.
-- Notes:  Skips the items with a null duration, another action or a stale lease. The other leases
--         are extended, so that no job has its retention changed by an ack that then returns lost.
create or replace function _set_keep_done(
  job_ids bigint[],
  tokens bigint[],
  keep_dones interval[],
  actions text[]
)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  item record;
begin
  perform _check_settle_arrays(job_ids, tokens,
    array[_array_bounds(keep_dones), _array_bounds(actions)], '{keep_dones,actions}');
  perform _check_duration('keep_done', k, true) from unnest(keep_dones) k;
  perform _lock_batch(job_ids, tokens);
  for item in
    select u.id, u.token, nullif(_fixed_interval_or_inf(u.keep_done), '0') as keep_done
    from unnest(job_ids, tokens, keep_dones, actions) u (id, token, keep_done, action)
    where u.keep_done is not null and coalesce(u.action, 'ack') = 'ack'
  loop
    perform _record_start(j.id, j.token, s.started_at)
    from job j, _attempt_start(j) s
    where j.id = item.id and j.token = item.token and j.lease_until > _now();
    update job j
    set keep_done = item.keep_done, lease_until = _now() + interval '1 hour'
    where j.id = item.id and j.token = item.token and j.lease_until > _now();
  end loop;
end
$$;
