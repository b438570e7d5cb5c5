-- _supersede: records that a new job takes the external id of a cancelled job. Returns false if
-- that job has left history.
--
-- Locks:  the history row; the job's descendants in dead_job FOR KEY SHARE, in id order.
-- Raises: the warning 01JQ1 if a descendant is live.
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
  live_ids bigint[];
begin
  update done_job d set restore_data = d.restore_data || '{"resubmitted": true}'
  where d.id = _supersede.job_id;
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
  -- Either a concurrent redrive sees the mark, or the next statement sees the redriven job.
  perform from dead_job d where d.id = any (members) order by d.id for key share;
  live_ids := array(select j.id from job j where j.id = any (members) order by j.id);
  if live_ids <> '{}' then
    raise warning 'the new job supersedes a tree that has live jobs, so work may be done twice'
      using errcode = '01JQ1',
        detail = format('job %s is a live descendant of job %s', live_ids[1], job_id),
        hint = 'Cancel the live jobs of the earlier tree if the new tree does their work.';
  end if;
  return true;
end
$$;
