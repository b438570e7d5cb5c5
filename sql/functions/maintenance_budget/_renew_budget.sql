-- _renew_budget: gives tasks their rows again, but not their bytes. It returns the most rows that
-- one of them had used.
--
-- Notes:  Null selects every task that has begun.
create or replace function _renew_budget(task text default null)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  budget constant jsonb := _budget();
  used bigint;
  renewed jsonb;
begin
  select max(budget['rows']::bigint - t.value['rows']::bigint),
    jsonb_object_agg(t.key, jsonb_set(t.value, '{rows}', budget['rows']))
  into used, renewed
  from jsonb_each(budget) t
  where t.value ? 'rows' and t.key = coalesce(task, t.key);
  if used > 0 then
    perform _set_budget(budget || renewed);
  end if;
  return coalesce(used, 0);
end
$$;
