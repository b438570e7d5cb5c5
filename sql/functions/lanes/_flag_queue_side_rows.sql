-- _flag_queue_side_rows: makes the claims of a queue read its options; see _lane_has_side_rows.
--
-- Locks:  as _add_lane.
create or replace function _flag_queue_side_rows(queue_id bigint)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _add_lane(_lane_id(queue_id), linked => true);
end
$$;
