-- _valid_places: returns the places of a line whose jobs still wait for a claim.
--
-- Notes:  The test is made here, so that cancel, pause_queue and the other changes of a job or
--         queue need no lock on a limit.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _valid_places(line jsonb, clock timestamptz)
returns setof limit_place
language sql
stable
as $$
  select p.*
  from jsonb_populate_recordset(null::limit_place, line) p
  where p.fits_at > clock - _place_timeout()
    and exists (
      select from job j
      where j.id = p.job_id and j.run_at <= clock and j.lease_until is null
        and (j.expires_at is null or j.expires_at > clock)
      offset 0)
    and exists (
      select from queue q
      where q.id = p.queue_id and q.current and not _is_paused(q.id, q.paused)
      offset 0)
$$;
