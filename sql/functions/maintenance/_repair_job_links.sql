-- _repair_job_links: removes stale links and repairs the jobs that they affect. It handles up to n
-- of each kind and returns the number of jobs repaired.
--
-- Locks:  as _dead_letter_jobs, _unpark_dependents and _delete_links.
create or replace function _repair_job_links(queue_ids bigint[], n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  tombstones constant bigint[] := array(
    select l.on_id from link l where l.job_id = _tombstone()
    order by l.job_id, -l.on_id limit n);
  -- Ids can begin anywhere and have wide gaps, so the start is a row at a random address.
  page constant bigint :=
    floor(random() * pg_relation_size('link') / current_setting('block_size')::integer)::bigint;
  address constant tid := format('(%s,%s)', page, ceil(random() * 100)::integer)::tid;
  start constant bigint := (
    select greatest(l.job_id - 1, 0) from link l
    where l.ctid >= address and l.ctid < format('(%s,0)', page + 10)::tid
    limit 1);
  with_dead_jobs constant bigint[] := array(
    select q.id from unnest(queue_ids) q (id)
    where exists (
      select from dead_job d
      where d.queue_id = q.id and d.dead_at > clock - interval '1 day'
      offset 0));
  parents bigint[];
  orphans bigint[];
  gone bigint[];
  awaited bigint[];
begin
  -- A tombstone is needed only while a transaction that used depends_on is open.
  if cardinality(tombstones) > 0
    and pg_try_advisory_lock(_link_lock_key()) and pg_advisory_unlock(_link_lock_key())
  then
    delete from link l where l.job_id = _tombstone() and l.on_id = any (tombstones);
  end if;

  -- Check the oldest links, and others from a random position so that all are checked in time.
  with recursive waiting (id) as (
    select x.job_id
    from unnest(array[0::bigint, start]) s (id)
    cross join lateral (
      select l.job_id from link l where l.job_id > s.id order by l.job_id limit 1
    ) x
    union
    select (select l.job_id from link l where l.job_id > w.id order by l.job_id limit 1)
    from waiting w
    where w.id is not null
  )
  select
    array_agg(w.id) filter (where j.id is null and d.id is null),
    array_agg(j.waits_for) filter (where j.turn = _turn_parked_dependency() and o.id is null),
    array_agg(d.id) filter (where d.dead_at > clock - interval '1 day')
  into gone, awaited, parents
  from (select x.id from waiting x where x.id is not null limit n) w
  left join lateral (
    select x.id, x.turn, x.waits_for from job x where x.id = w.id offset 0
  ) j on true
  left join lateral (select x.id, x.dead_at from dead_job x where x.id = w.id offset 0) d on true
  left join lateral (select x.id from job x where x.id = j.waits_for offset 0) o on true;

  -- A child outlives its parent if it was locked when the parent died. The search adds about 10 * n
  -- jobs that died in the last day, the latest of each queue.
  parents := parents || array(
    select d.id
    from unnest(with_dead_jobs) q (id)
    cross join lateral (
      select d.id, d.linked
      from dead_job d
      where d.queue_id = q.id and d.dead_at > clock - interval '1 day'
      order by d.dead_at desc
      limit least(n, 10::bigint * n / greatest(cardinality(with_dead_jobs), 1) + 1)
    ) d
    where d.linked);
  orphans := _jobs_within_budget('orphans', array(
    select j.id
    from (select distinct unnest(parents)) d (id)
    cross join lateral (
      select x.on_id from link x where x.job_id = d.id and x.child and x.outcome is null offset 0
    ) l
    cross join lateral (
      select x.id from job x where x.id = l.on_id for update skip locked
    ) j
    limit n));
  if orphans is not null then
    perform _dead_letter_jobs(orphans, 'parent died');
  end if;
  -- Links can outlast their job, such as a cancelled one whose history has expired.
  if gone is not null then
    -- A separate statement, so that most sweeps take no lock on history.
    perform _delete_links(array(
      select g.id
      from unnest(gone) g (id)
      where not exists (select from _stored_job(g.id, clock) s where s.state <> 'acked' offset 0)
        and not exists (
          select from link l
          where l.on_id = g.id and l.on_id > 0 and _is_letter_link(l.child, l.outcome)
          offset 0)));
    -- As a safeguard, review some jobs that are kept for a cause that has returned or is deleted. A
    -- deletion does not see a concurrent cancellation, and drop_queue deletes deferred reviews.
    perform _defer_reviews(array(
      select g.id
      from unnest(gone[1:100]) g (id)
      where case when exists (
          select from done_job d
          where d.id = g.id and d.keep_until = _until_cause_ends() offset 0)
        then _cause_kept_until(g.id) is distinct from _until_cause_ends() end
        and g.id not in (select p.job_id from passed_over p where p.job_id is not null)));
  end if;
  -- As a safeguard, unpark the jobs that wait for a missing job, unless their unpark is deferred.
  if awaited is not null then
    awaited := array(
      select a.id from unnest(awaited) a (id)
      where a.id not in (select p.job_id from passed_over p where p.job_id is not null));
    perform _unpark_dependents(awaited);
  end if;
  return (coalesce(cardinality(orphans), 0) + coalesce(cardinality(awaited), 0))::bigint;
end
$$;
