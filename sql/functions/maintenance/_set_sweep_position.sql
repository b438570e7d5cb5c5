-- _set_sweep_position: stores what _sweep_position returns.
create or replace function _set_sweep_position(after_id bigint, work_left boolean)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  -- A sequence holds only one number, so its sign stores work_left.
  perform setval('sweep_cursor', case when work_left then -after_id else after_id end);
end
$$;
