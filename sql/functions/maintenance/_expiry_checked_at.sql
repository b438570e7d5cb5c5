-- _expiry_checked_at: returns when this session last finished expiring the jobs of a queue, or
-- -infinity if it has not, or if the clock was set back.
--
-- Notes:  While a snapshot is held, job_expires accumulates entries of finished jobs. A claim
--         therefore continues from this time, less _expiry_overlap.
create or replace function _expiry_checked_at(queue_id bigint, clock timestamptz)
returns timestamptz
language sql
stable
return coalesce(nullif(least(
  to_timestamp(
    nullif(current_setting(_setting_name('expiry') || '_' || queue_id::text, true), '')::bigint),
  clock + interval '1 second'), clock + interval '1 second'), '-infinity');
