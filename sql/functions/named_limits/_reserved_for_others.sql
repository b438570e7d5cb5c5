-- _reserved_for_others: returns one row with the part of a named limit that a job must leave for
-- the queues before it in the line, and the time at which that may become less.
--
-- Notes:  `since` is that of the queue's own place. Without one, the queue is last of its priority.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _reserved_for_others(
  line jsonb,
  amount bigint,
  span interval,
  queue_id bigint,
  priority integer,
  since timestamptz,
  clock timestamptz
)
returns table (cost bigint, until timestamptz)
language sql
stable
as $$
  select least(coalesce(sum(p.cost), 0), amount)::bigint,
    -- Either the place is not used and ends, or its job starts and later leaves the window.
    min(least(p.fits_at + _place_timeout(), greatest(p.fits_at, clock) + span))
  from _valid_places(line, clock) p
  where p.queue_id <> _reserved_for_others.queue_id
    and (-p.priority, p.since, p.queue_id) < (
      -_reserved_for_others.priority, coalesce(_reserved_for_others.since, 'infinity'),
      _reserved_for_others.queue_id)
    -- A start now cannot delay a job that a pause or another limit holds for a whole window.
    and p.fits_at < clock + span
$$;
