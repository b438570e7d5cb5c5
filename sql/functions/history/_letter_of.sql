-- _letter_of: returns the live dead letter of a job, or null.
create or replace function _letter_of(job_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  successor constant bigint := _successor(job_id);
begin
  return (select j.id from job j where j.id = successor and _is_dead_letter(j.payload));
end
$$;
