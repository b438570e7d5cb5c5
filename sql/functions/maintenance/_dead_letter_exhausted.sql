-- _dead_letter_exhausted: dead-letters jobs whose expired lease reaches max_crashes or
-- max_attempts, and returns their number.
--
-- Locks:  as _dead_letter_jobs. The caller has locked the jobs, whose ids ascend.
-- Raises: the warning 01JQ1 for each job that has reached max_crashes.
create or replace function _dead_letter_exhausted(job_ids bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  crashed record;
  total bigint := 0::bigint;
begin
  select array_agg(u.id order by u.id) as ids, array_agg(e.error order by u.id) as errors
  into crashed
  from unnest(job_ids) u (id), _max_crashes_error(u.id) e (error)
  where e.error is not null;
  for i in 1..coalesce(cardinality(crashed.ids), 0) loop
    -- The job's own worker is gone, so only the caller can log this death.
    raise warning 'dead-lettering job %', crashed.ids[i]
      using errcode = '01JQ1', detail = crashed.errors[i];
  end loop;
  if crashed.ids is not null then
    total := _dead_letter_jobs(crashed.ids, 'max crashes reached', crashed.errors);
    -- Those deaths can also have ended relatives of the jobs.
    job_ids := array(select j.id from job j where j.id = any (job_ids) order by j.id);
  end if;
  if job_ids <> '{}' then
    total := total + _dead_letter_jobs(job_ids, 'max attempts exceeded', _expiry_errors(job_ids));
  end if;
  return total;
end
$$;
