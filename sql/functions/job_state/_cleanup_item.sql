-- _cleanup_item: returns the dedup key and group slot to release for a job, or null.
create or replace function _cleanup_item(
  job_id bigint,
  lane_id bigint,
  dedup_key text,
  group_key text,
  awaited boolean
)
returns loose_end
language sql
immutable
return case when dedup_key is not null or awaited
  then row(job_id, _queue_of(lane_id), dedup_key, group_key, awaited)::loose_end end;
