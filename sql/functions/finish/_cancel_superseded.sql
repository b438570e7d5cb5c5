-- _cancel_superseded: cancels those of the jobs that have a successor, and returns their ids in
-- ascending order. Each job is in its queue, or its last attempt has ended without an ack.
--
-- Locks:  as _finish_jobs. The caller has locked the jobs. It waits for a transaction that has sent
--         a successor a signal with the same name as one that is passed on.
-- Notes:  errors parallels ids, which must then ascend. A null element keeps the last error.
--         The result is as if the request had come a moment later and had replaced the job.
--         A job stays if its cancellation would fail a parent or a dependent, or would leave the
--         work of its children unused. Its successor then waits until it ends.
create or replace function _cancel_superseded(ids bigint[], errors text[])
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  cancelled bigint[];
  successors bigint[];
  ended job[];
begin
  select array_agg(j.id order by j.id), array_agg(successor.id order by j.id)
  into cancelled, successors
  from (
    select x.id, x.attempt, x.lease_until, x.token,
      coalesce(nullif(x.run_at, 'infinity'), x.resume_at) as due
    from job x
    where x.id = any (ids) and x.dedup_key is not null
    offset 0
  ) j
  cross join lateral (
    select s.id, coalesce(nullif(s.run_at, 'infinity'), s.resume_at) as due
    from link l
    cross join lateral (
      select x.id, x.run_at, x.resume_at from job x where x.id = l.job_id offset 0) s
    where l.on_id = j.id and l.on_id > 0 and _is_predecessor_link(l.child, l.result)
    limit 1
  ) successor
  -- The job of an earlier window still runs, unless its delay would postpone its successor. If any
  -- delay were enough, steady requests with one delay would cancel every job.
  where (_has_started(j.token) or j.due > greatest(successor.due, _now()))
    and not exists (
      select from link l
      where l.on_id = j.id and l.on_id > 0 and not _is_predecessor_link(l.child, l.result)
      offset 0)
    -- A parent that has not failed is about to run for the results of its children.
    and not exists (
      select from link l
      where l.job_id = j.id and l.child
        and (l.outcome is null or j.attempt = 0 and j.lease_until is null)
      offset 0);
  if cancelled is null then
    return '{}'::bigint[];
  end if;

  update job j
  set last_error = left(errors[width_bucket(j.id, ids)], 8192)
  where j.id = any (cancelled) and errors[width_bucket(j.id, ids)] is not null;
  with removed as (
    delete from job j where j.id = any (cancelled) returning j
  )
  select array_agg(r.j) into ended from removed r;
  perform _finish_jobs(ended, 'cancelled');

  -- Neither restore_job nor a repetition of the earlier request may bring the old payload back.
  update done_job d
  set restore_data = d.restore_data || '{"resubmitted": true}'
  where d.id = any (cancelled);
  perform _forward_external_ids(u.id, u.successor_id)
  from unnest(cancelled, successors) u (id, successor_id);
  -- The signals are copied, because moving them could wait for a sweep.
  insert into job_step (job_id, created_at, sweep_at, bytes, is_signal, name, value)
  select u.successor_id, s.created_at, _now(), s.bytes, true, s.name, s.value
  from unnest(cancelled, successors) u (id, successor_id)
  cross join lateral (
    select * from job_step x
    where x.job_id = u.id and x.depth = 0 and x.is_signal and x.outcome is null
    offset 0) s
  on conflict do nothing;
  return cancelled;
end
$$;
