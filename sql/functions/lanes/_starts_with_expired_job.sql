-- _starts_with_expired_job: returns whether the first unclaimed job of any lane of a queue has
-- expired.
--
-- Notes:  The planner settings are those of _run_claim.
create or replace function _starts_with_expired_job(queue_id bigint, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select
    from _lane_heads(queue_id, clock) l
    cross join lateral (
      select j.expires_at from _due_in_lane(l.id, l.head, l.head_id, clock) j
      where j.lease_until is null
      limit 1
    ) first_job
    where first_job.expires_at <= clock);
end
$$;
