-- _budget_is_spent: returns whether a task of _sweep_queue, or another task that handles the rows
-- of one queue, has reached its limit in this call.
--
-- Notes:  The rows of passed_over do not count, because the unpark of a locked job is deferred
--         again.
create or replace function _budget_is_spent()
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  -- Until a task has handled a row, all have the same budget.
  if _budget() -> 'spent_at' is null then
    return (_budget_left('leases')).n = 0;
  end if;
  return exists (
    select
    from unnest('{lanes,leases,late,search,expiry,dead,keys,dropped,dependents}'::text[]) t (task)
    where (_budget_left(t.task)).n = 0);
end
$$;
