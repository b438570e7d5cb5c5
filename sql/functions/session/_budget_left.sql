-- _budget_left: returns the rows and bytes that a maintenance task may still handle in this call.
--
-- Notes:  No rows are left once the bytes are spent. alter_queue unparks jobs without a budget,
--         and is limited only by the arguments that it passes.
create or replace function _budget_left(task text, out n integer, out bytes bigint)
language plpgsql
stable
set search_path from current
as $$
declare
  all_rows constant integer := 2147483647;
  all_bytes constant bigint := 9223372036854775807;
  budget constant jsonb := coalesce(_budget() -> task, _budget());
begin
  bytes := coalesce(budget['bytes']::bigint, all_bytes);
  n := case when bytes > 0 then coalesce(budget['rows']::integer, all_rows) else 0 end;
end
$$;
