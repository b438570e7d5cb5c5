-- _forward_side_rows: passes the side rows of a deleted job to the new job that succeeds it, which
-- is its dead letter or, with `replay`, the replay of a dead letter.
--
-- Locks:  as _forward_steps. Other rows are copied, because moving them could wait for a sweep.
-- Notes:  Options are not copied; they are part of a dead letter's payload.
create or replace function _forward_side_rows(old_id bigint, new_id bigint, replay boolean)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _copy_errors(old_id, new_id);
  perform _forward_external_ids(old_id, new_id);
  perform _forward_steps(old_id, new_id, case when replay then -1 else 1 end);
end
$$;
