-- _forward_side_rows: passes the side rows of a deleted job to the new job that succeeds it, which
-- is its dead letter or the replay of a dead letter.
--
-- Locks:  none. The rows are copied, because moving them could wait for a sweep.
-- Raises: nothing.
-- Notes:  Options are not copied; they are part of a dead letter's payload.
create or replace function _forward_side_rows(old_id bigint, new_id bigint)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _copy_errors(old_id, new_id);
  perform _forward_external_ids(old_id, new_id);
end
$$;
