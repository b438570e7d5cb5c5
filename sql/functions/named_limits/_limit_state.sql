-- _limit_state: returns one row with a named limit and its usage at `clock`, or no row if the limit
-- does not exist.
--
-- Locks:  none. The usage is exact only in a statement that began under the limit's lock.
-- Notes:  `span` is the length of the window. A job reaches the provider a varying time after its
--         claim, so the window is longer than declared. `paused_until` is null without a pause.
--         `line` omits the places that have timed out.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _limit_state(name text, clock timestamptz)
returns table (
  amount bigint,
  per interval,
  span interval,
  paused_until timestamptz,
  used bigint,
  seq bigint,
  started_at timestamptz[],
  costs bigint[],
  line limit_place[]
)
language sql
stable
as $$
  select l.amount, l.per, l.span,
    (select p.until from limit_pause p where p.name = l.name and p.until > clock),
    (select coalesce(sum(s.n), 0)::bigint
      from _recent_starts(u.started_at, u.costs, l.span, clock) s),
    u.seq, u.started_at, u.costs,
    array(
      select row(p.*)::limit_place
      from unnest(u.queue_ids, u.job_ids, u.job_costs, u.priorities, u.since, u.fits_at)
        p (queue_id, job_id, cost, priority, since, fits_at)
      where p.fits_at > clock - _place_timeout())
  from (
    select x.*, x.per + least(x.per / 10, '1 second') as span
    from named_limit x
    where x.name = _limit_state.name collate "C"
    offset 0
  ) l
  left join lateral (
    select * from limit_usage x where x.name = l.name order by x.seq desc limit 1
  ) u on true
  -- Otherwise `line` would be a subquery in the call of _places_ahead, which prevents inlining.
  offset 0
$$;
