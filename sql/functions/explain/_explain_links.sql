-- _explain_links: returns the child or dependency that keeps a job from running, if there is one.
--
-- Notes:  Follows _has_unmet_deps, but reads only the link to waits_for and about 1,000 others.
create or replace function _explain_links(job_id bigint, waits_for bigint, on_dead text)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  edge record;
  failed_id bigint;
  scanned integer := 0;
begin
  for edge in
    -- The link to waits_for comes first, because the limit below could omit it. Both queries negate
    -- on_id to match the index link_of.
    select l.on_id, l.child, l.outcome, l.error
    from link l where l.job_id = _explain_links.job_id and -l.on_id = -waits_for
    union all
    (
      select l.on_id, l.child, l.outcome, l.error
      from link l where l.job_id = _explain_links.job_id order by -l.on_id limit 1001
    )
  loop
    scanned := scanned + 1;
    -- A restored parent is held for this child, whatever its on_dead and its other children do.
    if edge.on_id = waits_for and edge.error = _with_parent_mark() then
      return query select 'failed dependency',
        'this job is held until it is resumed or its child is restored: '
          || _failure_of(job_id, waits_for),
        waits_for, null::timestamptz;
      return;
    end if;
    -- A live prerequisite takes precedence, because on_dead applies only after all have ended. The
    -- link of an acked dependency has no outcome either, so look for the job.
    if edge.outcome is null and exists (select from job j where j.id = edge.on_id) then
      return query select case when edge.child then 'children' else 'dependency' end,
        format('job %s must end first', edge.on_id), edge.on_id, null::timestamptz;
      return;
    elsif edge.outcome <> 'acked' and coalesce(on_dead <> 'run', not edge.child) then
      -- The failure matters unless on_dead is run, which null means for a child.
      failed_id := coalesce(failed_id, edge.on_id);
    end if;
  end loop;
  if failed_id is not null then
    return query select 'failed dependency',
      format('job %s did not succeed, so %s (%s)', failed_id,
        case
          -- A job that is already held has the failed prerequisite in waits_for.
          when on_dead is distinct from 'hold' and waits_for is distinct from failed_id
            then 'a claim will cancel this job'
          -- Mention a redrive only if the failed job is still stored or has a dead letter.
          when exists (select from _stored_job(failed_id, clock)) or exists (
            select from link l
            where l.on_id = failed_id and l.on_id > 0 and _is_letter_link(l.child, l.outcome))
            then 'this job is held until it is resumed or that job is redriven or restored'
          else 'this job is held until it is resumed'
        end,
        split_part(_failure_of(job_id, failed_id), e'\n', 1)),
      failed_id, null::timestamptz;
  elsif scanned > 1000 then
    -- The links that were not read may include an unmet prerequisite.
    return query select 'unchecked',
      'a claim must check the job''s children and dependencies, of which there are 1000 or more',
      null::bigint, null::timestamptz;
  end if;
end
$$;
