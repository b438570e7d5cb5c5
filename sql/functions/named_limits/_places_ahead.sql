-- _places_ahead: returns the places that precede a job of a queue in the line of a named limit.
--
-- Notes:  `since` is that of the queue's own place. Without one, the queue is last of its priority.
--         A place `is_near` if a start now would still count when its job fits. The job need not
--         leave room for the others, which a pause or another limit may hold for a long time.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _places_ahead(
  line limit_place[],
  amount bigint,
  span interval,
  queue_id bigint,
  priority integer,
  since timestamptz,
  clock timestamptz
)
returns table (cost bigint, priority integer, fits_at timestamptz, is_near boolean)
language sql
stable
as $$
  select least(p.cost, amount), p.priority, p.fits_at, p.fits_at < clock + span
  from unnest(line) p
  where p.queue_id <> _places_ahead.queue_id
    and (-p.priority, p.since, p.queue_id) < (
      -_places_ahead.priority, coalesce(_places_ahead.since, 'infinity'), _places_ahead.queue_id)
    -- A line can have hundreds of places, so only those that hold back many jobs are tested. Any
    -- other that is no longer valid wastes just the room that its job would have used.
    and case
      when p.fits_at < clock + span
        and (10 * p.cost >= amount or p.priority > _places_ahead.priority)
      then _is_valid_place(p, clock)
      else true end
$$;
