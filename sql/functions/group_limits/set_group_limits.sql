-- set_group_limits: replaces the limits of one group.
--
-- Locks:  as _lock_limits; the group's row in group_setting; as _wake_groups.
-- Raises: JQ001 no such queue; 22023 for invalid arguments; 25001 above READ COMMITTED.
create or replace function set_group_limits(
  queue text,
  group_key text,
  group_limit integer default null,
  rate_limit integer default null,
  rate_interval interval default null
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
declare
  target queue;
  given group_setting;
begin
  perform _check_caller('set_group_limits');
  perform _require_read_committed('set_group_limits');
  -- The old limits are not known yet, so any call counts as one that can lift a limit.
  target := _lock_limits(queue, lifting => true);
  perform _require_group_key(group_key);
  perform _check_group_limit('group_limit', group_limit, 10000);
  perform _check_group_limit('rate_limit', rate_limit, 1000000);
  perform _check_lease('rate_interval', rate_interval);
  if group_limit > 1 and _policy_serializes(target.policy) then
    raise exception 'group_limit must be 1 with queue policy "%"', target.policy
      using errcode = '22023', detail = format('group_limit = %s', group_limit);
  end if;
  given := row(
    target.id, group_key, group_limit, rate_limit, _fixed_interval(rate_interval),
    null::timestamptz);

  if num_nonnulls(group_limit, rate_limit, rate_interval) = 0 then
    -- The row may also record a pause, so it stays. Without a pause, paused_until gets a time that
    -- has passed, so that a sweep deletes the row.
    update group_setting s
    set group_limit = null, rate_limit = null, rate_interval = null,
      paused_until = greatest(s.paused_until, _now())
    where s.queue_id = given.queue_id
      and s.group_key = given.group_key
      and num_nonnulls(s.group_limit, s.rate_limit, s.rate_interval) > 0;
  else
    insert into group_setting as s values (given.*)
    on conflict (queue_id, group_key) do update
    set group_limit = excluded.group_limit, rate_limit = excluded.rate_limit,
      rate_interval = excluded.rate_interval
    where (s.group_limit, s.rate_limit, s.rate_interval)
      is distinct from (excluded.group_limit, excluded.rate_limit, excluded.rate_interval);
  end if;
  -- Neither statement writes a row whose limits are already the given ones.
  if not found then
    return false;
  end if;
  -- Jobs that were parked or postponed under the old limits may now be able to run.
  perform _wake_groups(target, group_key collate "C");
  return true;
end
$$;

comment on function set_group_limits is $comment$
Replaces the limits of one group.

A call without limits removes those of the group. A pause is not affected. Returns whether anything
changed.

Arguments:
  queue: The name of the queue.
  group_key: The group, 1 to 1000 bytes.
  group_limit: The maximum number of running jobs, 1 to 10000 or `unlimited()`. Null means the
    queue's `group_limit`.
  rate_limit: The maximum number of attempts that start in any `rate_interval`, 1 to 1000000 or
    `unlimited()`. Null means the queue's `group_rate_limit`.
  rate_interval: The window of `rate_limit`, at least 1 ms. Null means the queue's
    `group_rate_interval`.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.set_group_limits(
    'emails', 'customer-7', group_limit => 5, rate_limit => 100, rate_interval => '1 min');
  -- t
$comment$;
