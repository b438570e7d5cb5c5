-- _advance_sweep_cursor: records where the next sweep starts, and returns whether any queue may
-- still have work.
--
-- Notes:  The arguments are results of _select_queues_to_sweep, _sweep_queues and _park_backlogs.
create or replace function _advance_sweep_cursor(
  visited bigint[],
  ends_pass boolean,
  earlier_work_left boolean,
  first_at_limit bigint
)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  before_all_queues constant bigint := 0::bigint;
begin
  if first_at_limit is not null then
    -- This queue comes last next time, so that it cannot use up the budget of every call.
    perform _set_sweep_position(first_at_limit, work_left => true);
    return true;
  elsif ends_pass then
    perform _set_sweep_position(before_all_queues, work_left => false);
    return earlier_work_left;
  else
    perform _set_sweep_position(visited[cardinality(visited)], earlier_work_left);
    return true;
  end if;
end
$$;
