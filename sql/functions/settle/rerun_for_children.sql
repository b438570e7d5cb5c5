-- rerun_for_children: ends a run that has not seen all of its new children end, so that the job
-- runs again after them.
--
-- Locks:  the job's row FOR UPDATE; as _reinsert_parents.
-- Raises: 22023 for a null argument.
create or replace function rerun_for_children(
  job_id bigint,
  token bigint,
  known bigint default 0,
  seen bigint[] default '{}'
)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  held job;
  added bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('rerun_for_children');
  end if;
  if num_nulls(job_id, token, known, seen) > 0 or known < 0 then
    raise exception 'no argument may be null, and known must not be negative'
      using errcode = '22023';
  end if;
  select * into held from job j where j.id = job_id and j.token = token for update;
  if (held.lease_until > _now()) is not true then
    return _lost_or_gone(job_id);
  end if;
  added := array(
    select l.on_id from link l where l.job_id = job_id and l.child order by l.on_id offset known);
  if not exists (select unnest(added) except select unnest(seen)) then
    -- A parent that a wait woke early has children = 0, and runs again in any case.
    perform _mark_evaluated(job_id, known + cardinality(added))
    where added <> '{}' and held.children is null;
    return 'none';
  end if;
  delete from job j where j.id = job_id;
  held.attempt := 0;
  held.last_error := null;
  perform _reinsert_parents(array[held]);
  return 'acked';
end
$$;

comment on function rerun_for_children is $comment$
Decides whether a run that has polled its new children must be repeated.

A job that adds children runs again after them. If they all end before its `ack`, it does so only
once in a row, because a handler that polls them would never end. This call decides instead. If
`seen` has all of the new children, it makes the next `ack` final. Otherwise it acks the job, which
then runs again. New handlers should use `wait_for_children`.

The Python worker calls it, except for a batch, if a handler has read `job.children`, or has seen
its new children end through `child_results`, `wait`, `get_result` or `get_job`.

Returns `acked`, `none` if the job still needs its `ack`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  known: How many children had ended before the run, as the column `children` says.
  seen: The children whose end the run has seen itself.

Errors: 22023.

Example:
  select pgq_sql.rerun_for_children(job_id => 1, token => 1);
  -- none
$comment$;
