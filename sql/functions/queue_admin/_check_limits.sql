-- _check_limits: validates the policy, limits and group settings of a queue. Null is accepted.
--
-- Raises: 22023.
create or replace function _check_limits(
  policy text,
  max_running integer,
  rate_limit integer,
  rate_interval interval,
  group_limit integer,
  dead_group text
)
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  name text;
  value integer;
begin
  select l.name, l.value into name, value
  from (values ('max_running', max_running), ('rate_limit', rate_limit)) l (name, value)
  where l.value not between 1 and 10000;
  if found then
    raise exception '% is out of range', name
      using errcode = '22023',
        detail = format('%s = %s', name, value),
        hint =
          'The range is 1 to 10000. To remove a limit, use alter_queue with reset. To stop a '
          'queue, use pause_queue.';
  end if;
  perform _check_group_limit('group_limit', group_limit, 10000);
  perform _check_duration('rate_interval', rate_interval);
  if rate_interval < interval '1 ms' then
    raise exception 'rate_interval is out of range'
      using errcode = '22023',
        detail = format('rate_interval = %s', rate_interval),
        hint = 'The minimum is 1 ms.';
  end if;
  perform _check_choice('policy', policy, '{standard,short,singleton,stately,exclusive}');
  perform _check_choice('dead_group', dead_group, '{skip,block}');
end
$$;
