-- _inherit_delay: gives a replacement without a run time the delay of the slot holder it replaced.
--
-- Locks:  the job's row, which the caller has inserted.
-- Notes:  A slot holder has a due time apart from the position that _replace_job has copied. In the
--         same group, the replacement also keeps the slot, so that no later job starts first.
create or replace function _inherit_delay(replaced job, expires_in interval, clock timestamptz)
returns void
language plpgsql
volatile
set search_path from current
set enable_seqscan = off
set jit = off
as $$
declare
  due constant timestamptz := _own_run_at(replaced);
begin
  update job j
  set run_at = due,
    resume_at = case when j.group_key = replaced.group_key then j.resume_at end,
    turn = case when j.group_key = replaced.group_key then _turn_holds_slot()
      when j.group_key is not null then _turn_queued() end,
    expires_at = due + _inherit_delay.expires_in
  where j.id = replaced.id and due > clock;
end
$$;
