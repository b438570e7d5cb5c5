-- _record_passed_producers: records the open producers of a lane that registered between `since`
-- and `until`. The caller has moved the head to `until` or beyond.
--
-- Locks:  as _bucket_is_free.
-- Notes:  Only the end of a long range is tested. _advance_tail records an earlier producer.
create or replace function _record_passed_producers(
  lane_id bigint,
  since timestamptz,
  until timestamptz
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
#variable_conflict use_variable
declare
  width constant interval := interval '100 ms';
  earliest constant timestamptz := greatest(since, until - _max_tested_buckets() * width);
begin
  insert into passed_producer (lane_id, bucket, passed_at)
  select lane_id, b.bucket, _now()
  from generate_series(_time_bucket(until), earliest - width, -width) b (bucket)
  where case when _bucket_is_free(lane_id, b.bucket) then false
    else not exists (
      select from passed_producer p where p.lane_id = lane_id and p.bucket = b.bucket offset 0) end
  on conflict do nothing;
end
$$;
