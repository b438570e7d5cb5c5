-- _spend_budget: subtracts rows and bytes from what a maintenance task has left in this call.
create or replace function _spend_budget(task text, n bigint, bytes bigint default 0)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  before record;
begin
  if n > 0 and _budget() is not null then
    before := _budget_left(task);
    perform _set_budget(_budget() || jsonb_build_object(
      task, jsonb_build_object('rows', greatest(before.n - n, 0), 'bytes', before.bytes - bytes),
      'spent_at', date_part('epoch', _now())));
  end if;
end
$$;
