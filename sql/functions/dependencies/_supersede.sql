-- _supersede: records that a new job takes the external id of a cancelled job. Returns false if
-- that job has been restored or has left history.
--
-- Locks:  the history row; the job's descendants in dead_job FOR KEY SHARE SKIP LOCKED.
-- Raises: the warning 01JQ1 if a descendant is live, or if another transaction may be redriving it.
-- Notes:  It reads the links of the whole tree.
create or replace function _supersede(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  members bigint[];
  staying_dead bigint[];
  live_id bigint;
begin
  -- A job that was cancelled under release 0001 has no restore_data.
  update done_job d set restore_data = coalesce(d.restore_data, '{}') || '{"resubmitted": true}'
  where d.id = _supersede.job_id and d.outcome <> 'acked';
  if not found then
    return false;
  end if;
  members := array(
    with recursive tree (id) as (
      select _supersede.job_id
      union
      select l.on_id
      from tree t, lateral (select x.on_id from link x where x.job_id = t.id and x.child offset 0) l
    )
    select t.id from tree t);
  -- A later redrive waits for these locks and then sees the mark. Waiting for an earlier redrive
  -- could deadlock, because the caller may have locked the parent, which a redrive locks next.
  staying_dead := array(
    select d.id from dead_job d where d.id = any (members) for key share skip locked);
  select min(u.id) into live_id
  from (
    select j.id from job j where j.id = any (members)
    union
    select d.id from dead_job d where d.id = any (members)
    except
    select unnest(staying_dead)
  ) u;
  if live_id is not null then
    raise warning 'the new job supersedes a tree that can still run, so work may be done twice'
      using errcode = '01JQ1',
        detail = format('job %s is a descendant of job %s', live_id, job_id),
        hint = 'Cancel the live jobs of the earlier tree if the new tree does their work.';
  end if;
  return true;
end
$$;
