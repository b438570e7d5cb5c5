-- _group_limits: returns one row with the limits that apply to a group, and their usage at `clock`.
--
-- Locks:  none. The usage is exact only in a statement that began under the group lock.
-- Notes:  A group whose allowance is 0 is *held*. Rows of group_throttle that stopped counting a
--         minute ago are left to _sweep_group_limits.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _group_limits(target queue, key text, clock timestamptz)
returns setof group_state
language sql
stable
as $$
  select key, l.slots, l.rate_limit, l.rate_interval, l.paused_until,
    case when l.paused_until is not null or u.total >= l.rate_limit then 0
      else l.rate_limit - coalesce(u.total, 0) end,
    greatest(
      l.paused_until, case when u.total >= l.rate_limit then u.started_at[1] + l.rate_interval end),
    u.ctid, u.counted_until, u.started_at, u.starts
  from (
    select coalesce(s.group_limit, (target).group_limit) as slots,
      nullif(coalesce(s.rate_limit, (
          select o.value::integer from queue_option o
          where o.queue_id = (target).id and o.name = 'group_rate_limit')),
        unlimited()) as rate_limit,
      coalesce(s.rate_interval, (
        select _fixed_interval((o.value #>> '{}')::interval) from queue_option o
        where o.queue_id = (target).id and o.name = 'group_rate_interval'), '1 s') as rate_interval,
      case when s.paused_until > clock then s.paused_until end as paused_until
    from (select) one
    left join lateral (
      select * from group_setting g where g.queue_id = (target).id and g.group_key = key offset 0
    ) s on true
    offset 0
  ) l
  left join lateral (
    select t.ctid, t.counted_until, t.started_at[t.idx:] as started_at, t.starts[t.idx:] as starts,
      (select sum(n)::integer from unnest(t.starts[t.idx:]) n) as total
    from (
      select x.ctid, x.counted_until, x.started_at, x.starts,
        width_bucket(clock - l.rate_interval, x.started_at) + 1 as idx
      from group_throttle x
      where l.rate_limit is not null
        and x.queue_id = (target).id
        and x.group_key = key
        and x.counted_until > clock - interval '1 minute'
      order by x.counted_until desc
      limit 1
    ) t
    offset 0
  ) u on true
$$;
