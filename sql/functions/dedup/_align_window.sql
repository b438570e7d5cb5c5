-- _align_window: ends the dedup window that a job has just opened at the next multiple of its
-- length, counted from the Unix epoch plus `shift`.
--
-- Locks:  the key's row, which the caller already holds.
-- Notes:  A window that an earlier job opened is unchanged.
create or replace function _align_window(job_id bigint, length interval, shift interval)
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
  opened record;
begin
  select k.row_id, date_bin(length, j.enqueued_at + length, 'epoch'::timestamptz + shift) as ends
  into opened
  from job j
  cross join lateral _key_row(_queue_of(j.lane_id), j.dedup_key) k
  where j.id = job_id and k.until = j.enqueued_at + length;
  update dedup d
  set until = opened.ends,
    sweep_at = date_bin('1 minute', opened.ends, 'epoch') + interval '1 minute'
  where d.ctid = opened.row_id;
end
$$;
