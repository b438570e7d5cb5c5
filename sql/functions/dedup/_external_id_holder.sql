-- _external_id_holder: returns the live, dead or done job that an external id names, or null.
--
-- Notes:  The function is stable, so it cannot miss a job that moves between tables.
--         An id can be assigned through a dedup key to a job that has gone to a dead-letter queue,
--         or goes there before the producer commits. No row then names the job's successor.
create or replace function _external_id_holder(queue_id bigint, external_id text)
returns bigint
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
  clock constant timestamptz := _now();
  holder bigint := (
    select x.job_id from job_external_id x
    where x.external_id = external_id collate "C" and x.queue_id = queue_id
    order by x.number desc limit 1);
begin
  while holder is not null loop
    exit when exists (select from _stored_job(holder, clock));
    holder := nullif(greatest(_successor(holder), holder), holder);
  end loop;
  return holder;
end
$$;
