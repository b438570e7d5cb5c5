-- _yields_external_ids: returns whether a new job with these dependencies may take the external ids
-- of a cancelled job. Returns null for any other job.
--
-- Notes:  The job's work is not done, so its history must not make a producer drop new work. Only a
--         job that on_dead has cancelled can keep its ids:
--         A producer that repeats its calls gets the failed job, or its dead letter, for that job's
--         external id. The new job would lack that prerequisite, so the old one keeps its id.
--         So does a job with an acked descendant, whose work a new tree would repeat.
create or replace function _yields_external_ids(job_id bigint, depends_on bigint[])
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  by_on_dead boolean;
begin
  if job_id is null or exists (select from job j where j.id = job_id) then
    return null;
  end if;
  -- `= 'cancelled'` would let the planner scan the index of irregular jobs.
  select d.restore_data ? 'cause' into by_on_dead
  from done_job d where d.id = job_id and d.outcome <> 'acked';
  if not found then
    return null;
  elsif by_on_dead is not true then
    return true;
  end if;
  return not exists (
      select from unnest(depends_on) u (id)
      where not exists (
        select from job j where j.id = u.id and _is_dead_letter(j.payload) is not true offset 0)
        and not _has_succeeded(u.id))
    and not exists (
      select
      from link l, lateral (
        select _external_id_holder(x.queue_id, x.external_id) as holder
        from job_external_id x
        where x.job_id = l.on_id
        offset 0
      ) h
      where l.job_id = job_id and l.child and l.outcome <> 'acked'
        and h.holder is not null and _yields_external_ids(h.holder, null) is not true)
    and not exists (
      with recursive below (id, outcome) as (
        select job_id, null::text
        union all
        select l.on_id, l.outcome
        from below b, lateral (select * from link x where x.job_id = b.id and x.child offset 0) l
        where l.on_id > 0
      )
      select from below b where b.outcome = 'acked');
end
$$;
