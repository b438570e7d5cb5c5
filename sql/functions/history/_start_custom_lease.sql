-- _start_custom_lease: records the start of an attempt whose claim has its own visibility_timeout,
-- and returns that timeout.
--
-- Locks:  none. The caller has locked the job.
-- Raises: nothing.
-- Notes:  The function is strict, so other claims do not call it. pop acks its jobs at once, so
--         only those with history need a start.
create or replace function _start_custom_lease(
  visibility_timeout interval,
  job_id bigint,
  old_token bigint,
  keeps_history boolean,
  clock timestamptz
)
returns interval
language plpgsql
volatile
strict
set search_path from current
as $$
begin
  if keeps_history or current_setting(_setting_name('popping'), true) is distinct from 'on' then
    perform _record_start(
      job_id, greatest(old_token, pg_sequence_last_value('epoch') << 32) + 1, clock);
  end if;
  return visibility_timeout;
end
$$;
