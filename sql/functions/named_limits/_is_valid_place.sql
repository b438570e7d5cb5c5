-- _is_valid_place: returns whether the job of a place in a line still waits for a claim.
--
-- Notes:  The readers of a line make this test, so that cancel, pause_queue and the other changes
--         of a job or queue need no lock on a limit.
create or replace function _is_valid_place(place limit_place, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (
      select from job j
      where j.id = place.job_id and j.run_at <= clock and j.lease_until is null
        and (j.expires_at is null or j.expires_at > clock))
    and exists (
      select from queue q
      where q.id = place.queue_id and q.current and not _is_paused(q.id, q.paused));
end
$$;
