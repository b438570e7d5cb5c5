-- reopen_step: deletes the recorded failures of a step, so that it gets new attempts.
--
-- Locks:  the row of the live or dead job; the step's rows of step_failure.
-- Raises: 22023 for a null job_id or an invalid name.
-- Notes:  The job of a dead letter has its steps at a greater depth.
create or replace function reopen_step(job_id bigint, name text)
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
  lease_until timestamptz;
begin
  perform _check_caller('reopen_step');
  perform _check_not_null('job_id', job_id);
  perform _check_step_name('name', name);
  loop
    select j.lease_until into lease_until from job j where j.id = job_id for no key update;
    exit when found;
    perform from dead_job d where d.id = job_id for update;
    exit when found;
    -- A redrive may have moved the job between the two statements.
    if _lost_or_gone(job_id) = 'gone' then
      return 'gone';
    end if;
  end loop;
  if lease_until > _now() then
    return 'running';
  end if;
  delete from step_failure f where f.job_id = job_id and f.name = name collate "C";
  return case when found then 'reopened' else 'not failed' end;
end
$$;

comment on function reopen_step is $comment$
Gives a step that has failed new attempts.

The job calls the step again in its next run, so redrive a dead job afterwards. Steps that the job
has saved since, such as a compensation, stay saved.

Returns `reopened`, `not failed`, `running` if the job has a lease, or `gone`.

Arguments:
  job_id: A live or dead job, or its dead letter.
  name: The name of the step.

Errors: 22023.

Example:
  select pgq_sql.reopen_step(job_id => 2, name => 'ship');
  -- not failed
$comment$;
