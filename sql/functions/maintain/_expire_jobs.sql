-- _expire_jobs: dead-letters up to n expired jobs of any queue and returns their number.
--
-- Locks:  the job rows (SKIP LOCKED), oldest first; as _add_to_series and _dead_letter_jobs.
-- Raises: nothing.
-- Notes:  While a snapshot is held, job_expires accumulates entries of finished jobs. A session
--         therefore continues from its previous scan (_expiry_cursor), less three seconds for open
--         producers. It scans from the start once a minute, or if `whole` is true.
create or replace function _expire_jobs(n integer, whole boolean)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set extra_float_digits = 1
as $$
declare
  clock constant timestamptz := _now();
  since timestamptz := to_timestamp(_expiry_cursor(1));
  full_scan_at double precision := _expiry_cursor(2);
  ids bigint[];
  last timestamptz;
begin
  if whole or not coalesce(full_scan_at - date_part('epoch', clock) between 0 and 60, false) then
    since := '-infinity';
    full_scan_at := date_part('epoch', clock) + 60;
  end if;
  select array_agg(x.id), max(x.expires_at) into ids, last
  from (
    select j.id, j.expires_at from job j
    where j.expires_at >= since and j.expires_at <= clock
    order by j.expires_at
    limit n
    for update skip locked
  ) x;
  since := case when coalesce(cardinality(ids), 0) < n then clock - interval '3 seconds'
    else coalesce(last, since) end;
  perform set_config(
    concat('pgq_sql.expired_', 'queue'::regclass::oid),
    array[date_part('epoch', since), full_scan_at]::text, false);
  if ids is null then
    return 0::bigint;
  end if;
  perform _add_to_series(_queue_of(j.lane_id), clock, jsonb_build_object('dead', count(*)))
  from job j
  where j.id = any (ids)
  group by _queue_of(j.lane_id);
  return _dead_letter_jobs(ids, 'expired');
end
$$;
