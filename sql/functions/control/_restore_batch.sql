-- _restore_batch: restores those of the given cancelled jobs that still match a filter, and then
-- the jobs that were cancelled with or because of them.
--
-- Locks:  the history rows, and their live parents FOR KEY SHARE, each in id order; as
--         _restore_cancelled_job and _review_dependents. None in a dry run.
-- Raises: as _warn_of_suspended_jobs.
-- Notes:  A parent is older than its children, so in id order it returns before them.
create or replace function _restore_batch(filter jsonb, ids bigint[], dry_run boolean)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  parents bigint[];
  candidate record;
  ended done_job;
  restored bigint[] := '{}'::bigint[];
  roots bigint[] := '{}'::bigint[];
  descendants bigint[];
begin
  if not dry_run then
    parents := array(
      select d.parent_id from done_job d where d.id = any (ids) order by d.id for update);
    -- The lock keeps a parent from ending after the test below.
    perform from job j where j.id = any (parents) order by j.id for key share;
  end if;
  ids := _still_matching(filter, ids);

  for candidate in
    select d as ended, d.dedup_key is not null
      and row_number() over (partition by d.queue_id, d.dedup_key order by d.id) > 1 as repeats_key
    from done_job d
    where d.id = any (ids)
    order by d.id
  loop
    ended := candidate.ended;
    job_id := ended.id;
    outcome := _restore_obstacle(ended, '{}');
    -- In a dry run, the parent is still cancelled. A release before 0014 also deleted its links.
    if outcome = 'parent ended' and (ended.parent_id = any (restored)
      or exists (select from job j where j.id = ended.parent_id))
    then
      outcome := case when _is_superseded(ended.id) then 'duplicate' end;
    end if;
    if outcome is null and dry_run then
      outcome := case when candidate.repeats_key or _is_key_held(ended.queue_id, ended.dedup_key)
        then 'duplicate' else 'restored' end;
    elsif outcome is null then
      outcome := replace(_restore_cancelled_job(ended), 'suspended', 'restored');
    end if;
    if outcome = 'restored' then
      roots := roots || case when (ended.parent_id = any (restored)) is not true
        then array[ended.id] end;
      restored := array_append(restored, ended.id);
    end if;
    return next;
  end loop;

  if dry_run then
    descendants := array(
      with recursive down (id) as (
        select unnest(restored)
        union
        select c.id
        from down p, unnest(_cancelled_with(array[p.id])) c (id)
        where c.id <> all (ids) and _child_obstacle(c.id) is null
      )
      select w.id from down w where w.id <> all (ids) limit _unpark_batch());
    return query
    select unnest(descendants), 'dependent restored'
    union
    select p.job_id, 'dependent restored'
    from _preview_dependents(restored || descendants) p
    where p.outcome = 'restored' and p.job_id <> all (ids);
  else
    return query
    select r.job_id, 'dependent restored'
    from _review_dependents(restored) r
    where r.outcome = 'restored' and r.job_id <> all (ids);
    perform _warn_of_suspended_jobs(roots);
  end if;
end
$$;
