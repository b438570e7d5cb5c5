-- _advance_sweep_cursor: records where the next sweep starts, and returns whether any queue may
-- still have work.
--
-- Notes:  The arguments are results of _select_queues_to_sweep, _sweep_queues and _park_backlogs.
--         A sequence holds only one number, so a negative one means that work is left.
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
  last_visited constant bigint := visited[cardinality(visited)];
begin
  if first_at_limit is not null then
    -- This queue comes last next time, so that it cannot use up the budget of every call.
    perform setval('sweep_cursor', -first_at_limit);
    return true;
  elsif ends_pass then
    perform setval('sweep_cursor', before_all_queues);
    return earlier_work_left;
  else
    perform setval(
      'sweep_cursor', case when earlier_work_left then -last_visited else last_visited end);
    return true;
  end if;
end
$$;
