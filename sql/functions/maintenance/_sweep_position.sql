-- _sweep_position: returns the queue after which the next sweep starts, and whether a task has left
-- work in the current pass over the queues.
create or replace function _sweep_position(out after_id bigint, out work_left boolean)
language plpgsql
stable
set search_path from current
set jit = off
as $$
begin
  select abs(c.last_value), c.last_value < 0 into after_id, work_left from sweep_cursor c;
end
$$;
