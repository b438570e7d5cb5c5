-- _due_in_lane: returns the due jobs of a lane in claim order, including those that are running.
--
-- Notes:  The scan starts at the position (since, since_id), or at the lane's start if that is
--         null. Starting at a watermark skips the index entries of finished jobs.
--         A job is `ready` if it has no lease and is not past its expires_at. It may still have to
--         wait for its group, or for its prerequisites if it is `unevaluated`.
--         The planner inlines this function, so the caller's settings apply.
--         Its conditions and LIMIT reach the index scan, and unused columns are not computed.
--         FOR UPDATE does not, so _run_claim and _unclaim write the scan out.
create or replace function _due_in_lane(
  lane bigint,
  since timestamptz,
  since_id bigint,
  clock timestamptz
)
returns table (
  ctid tid,
  id bigint,
  run_at timestamptz,
  token bigint,
  lease_until timestamptz,
  expires_at timestamptz,
  attempt integer,
  group_key text,
  turn smallint,
  bytes integer,
  ready boolean,
  unevaluated boolean
)
language sql
stable
as $$
  select j.ctid, j.id, j.run_at, j.token, j.lease_until, j.expires_at, j.attempt, j.group_key,
    j.turn, _payload_bytes(j.payload, j.headers),
    j.lease_until is null and (j.expires_at is null or j.expires_at > clock),
    j.turn is not null and _needs_evaluation(j.linked, j.children)
  from job j
  where j.lane_id = lane
    and j.lane_id > 0  -- The predicate of the index job_claim.
    and (j.run_at, j.id) >= (coalesce(since, '-infinity'), coalesce(since_id, 0))
    and j.run_at <= clock
  order by j.run_at, j.id
$$;
