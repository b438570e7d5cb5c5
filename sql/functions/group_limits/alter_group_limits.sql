-- alter_group_limits: changes some limits of one group, and keeps the others.
--
-- Locks:  as set_group_limits.
-- Raises: as set_group_limits; 22023 for an unknown name in reset.
create or replace function alter_group_limits(
  queue text,
  group_key text,
  group_limit integer default null,
  rate_limit integer default null,
  rate_interval interval default null,
  reset text[] default '{}'
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
  unknown text collate "default";
  kept group_setting;
begin
  perform _check_caller('alter_group_limits');
  perform _require_read_committed('alter_group_limits');
  select r into unknown
  from unnest(reset) r
  where r is null or r not in ('group_limit', 'rate_limit', 'rate_interval')
  limit 1;
  if found then
    raise exception 'no such limit'
      using errcode = '22023', detail = format('reset names "%s"', left(unknown, 200)),
        hint = 'Use group_limit, rate_limit or rate_interval.';
  end if;
  -- These are the locks of set_group_limits, so no other change falls between the read and it.
  target := _lock_limits(queue, lifting => true);
  select * into kept
  from group_setting s
  where s.queue_id = target.id and s.group_key = alter_group_limits.group_key collate "C";
  return set_group_limits(queue, group_key,
    coalesce(group_limit,
      case when 'group_limit' = any (reset) then null else kept.group_limit end),
    coalesce(rate_limit, case when 'rate_limit' = any (reset) then null else kept.rate_limit end),
    coalesce(rate_interval,
      case when 'rate_interval' = any (reset) then null else kept.rate_interval end));
end
$$;

comment on function alter_group_limits is $comment$
Changes some limits of one group, and keeps the others.

Returns whether anything changed. A null argument leaves its limit unchanged. The ranges are those
of `set_group_limits`.

Arguments:
  queue: The name of the queue.
  group_key: As in `set_group_limits`.
  group_limit: The maximum number of running jobs.
  rate_limit: The maximum number of attempts that start in any `rate_interval`.
  rate_interval: The window of `rate_limit`.
  reset: The names of the limits to remove, so that the queue's apply. A limit that is also given
    gets that value.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.alter_group_limits(
    'emails', 'customer-7', group_limit => 5, reset => '{rate_limit}');
  -- t
$comment$;
