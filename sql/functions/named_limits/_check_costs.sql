-- _check_costs: validates the header `cost` of new jobs, if their queue has named limits.
--
-- Raises: 22023. In a batch, DETAIL names the item.
-- Notes:  In other queues, an application may use the header for another purpose.
create or replace function _check_costs(queue_id bigint, headers jsonb[], is_batch boolean)
returns void
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  invalid record;
begin
  select u.ordinal, e.key, e.value, _is_number_between(e.value, 0, _max_cost(), true) as is_cost
  into invalid
  from unnest(headers) with ordinality u (headers, ordinal)
  cross join lateral (select u.headers -> 'cost') c (cost)
  cross join lateral (
    select x.key, x.value
    from jsonb_each(case jsonb_typeof(c.cost) when 'object' then c.cost end) x
    union all
    select null, c.cost where jsonb_typeof(c.cost) not in ('object', 'null')
  ) e
  where exists (select from _queue_limits(queue_id))
    and not (_is_number_between(e.value, 0, _max_cost(), whole => true)
      and exists (select from named_limit l where l.name = e.key offset 0))
  limit 1;
  if not found then
    return;
  end if;
  raise exception '%', case when invalid.key is not null and invalid.is_cost then 'no such limit'
    else 'the header cost is not valid' end
    using errcode = '22023', datatype = case when is_batch then invalid.ordinal::text else '' end,
      detail = concat_ws(': ', case when is_batch then 'item ' || invalid.ordinal end,
        'the cost of limit "' || left(invalid.key, 200) || '"', left(invalid.value::text, 50)),
      hint = format('The header is an object that maps the names of limits to integers from 0 to '
        '%s. The view named_limits lists the limits.', _max_cost());
end
$$;
