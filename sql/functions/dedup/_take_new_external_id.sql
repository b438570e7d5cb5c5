-- _take_new_external_id: assigns an external id that has no row to a new job id and returns that
-- id. Otherwise returns null; the caller then uses _obtain_external_id.
--
-- Locks:  the external id; waits for another transaction that is taking it.
-- Raises: 40001 above READ COMMITTED if the id was taken after the snapshot.
-- Notes:  The caller must insert a job with that id.
create or replace function _take_new_external_id(queue_id bigint, external_id text)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  id bigint;
begin
  perform from job_external_id x
  where x.external_id = external_id collate "C" and x.queue_id = queue_id and x.number = 1;
  if found then
    return null;
  end if;
  insert into job_external_id as x (queue_id, job_id, number, sweep_at, created_at, external_id)
  values (queue_id, _next_job_id(), 1, _now() + interval '1 minute', _now(), external_id)
  on conflict do nothing
  returning x.job_id into id;
  return id;
end
$$;
