-- _start_custom_lease: records the start of an attempt whose claim has its own visibility_timeout,
-- and returns that timeout.
--
-- Locks:  none. The caller has locked the job.
-- Notes:  Claims call this only if _note_custom_lease returns null. The function is strict, so
--         claims without a timeout do not call it.
create or replace function _start_custom_lease(
  visibility_timeout interval,
  job_id bigint,
  old_token bigint,
  clock timestamptz
)
returns interval
language plpgsql
volatile
strict
set search_path from current
as $$
begin
  perform _record_start(
    job_id, _next_token(old_token, pg_sequence_last_value('epoch')), clock);
  return visibility_timeout;
end
$$;
