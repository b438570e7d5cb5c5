-- _exhaustion_errors: returns the errors of jobs that die of an expired lease, in id order.
--
-- Locks:  none. The caller has locked the jobs, whose ids ascend.
-- Raises: the warning 01JQ1 for each job that has reached max_crashes.
create or replace function _exhaustion_errors(job_ids bigint[])
returns text[]
language plpgsql
volatile
set search_path from current
as $$
declare
  errors text[] := _expiry_errors(job_ids);
  crash_error text;
begin
  for i in 1..coalesce(cardinality(job_ids), 0) loop
    crash_error := _max_crashes_error(job_ids[i]);
    if crash_error is not null then
      errors[i] := crash_error;
      -- The job's own worker is gone, so only the caller can log this death.
      raise warning 'dead-lettering job %', job_ids[i]
        using errcode = '01JQ1', detail = crash_error;
    end if;
  end loop;
  return errors;
end
$$;
