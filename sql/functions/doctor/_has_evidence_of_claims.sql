-- _has_evidence_of_claims: returns one row, which is true if a consumer has claimed from the queue
-- since the given time, even one that does not call report_worker.
--
-- Notes:  The evidence of a claim is a watermark that claims have advanced, a recent watermark
--         whose job has ended since, or a valid lease.
--         A claim that the rate limit rejects leaves none of these. In a queue with a rate limit,
--         a recent start that the limit has counted is therefore evidence too, and so is a place in
--         the line of a named limit. Other watermarks are not, because each sweep adds one.
--         A sweep advances the watermark past the last claims of a worker that has ended, however
--         long ago they were. `ended_at` is when the last such worker ended, or null, and `silent`
--         has the labels of those that did not stop cleanly.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _has_evidence_of_claims(
  target queue,
  since timestamptz,
  clock timestamptz,
  ended_at timestamptz,
  silent text[]
)
returns setof boolean
language sql
stable
as $$
  select exists (
    select from mark m
    where m.lane_id between _first_lane(target.id) and _last_lane(target.id)
      and m.made_at > since
      and m.busy
      and ended_at is null
  ) or exists (
    select
    from (
      select t.counted_until, t.counted_for from throttle t where t.queue_id = target.id
      order by t.seq desc limit 1
    ) latest
    where target.rate_limit is not null
      and since + coalesce(latest.counted_for, target.rate_interval) < any (latest.counted_until)
  ) or exists (
    select from _queue_limits(target.id) l (names)
    where (_own_place(target.id, l.names, clock)).job_id is not null
  ) or exists (
    select
    from lane l
    cross join _watermark(l.id) m
    where l.id between _first_lane(target.id) and _last_lane(target.id)
      and m.made_at > greatest(since - interval '5 minutes', ended_at)
      and m.head_id <> 0
      and not exists (select from job j where j.id = m.head_id offset 0)
  ) or exists (
    select
    from _queue_lanes(target.id, clock) l, _first_jobs(l.id, l.tail, clock, 1000) j
    where j.lease_until > clock and (j.worker = any (silent)) is not true)
$$;
