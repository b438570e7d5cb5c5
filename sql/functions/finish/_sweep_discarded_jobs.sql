-- _sweep_discarded_jobs: deletes the remaining side rows of up to n jobs in discarded_job, and
-- returns whether more may be due.
--
-- Locks:  the rows of discarded_job and the first rows of external ids (SKIP LOCKED); as
--         _delete_side_rows.
create or replace function _sweep_discarded_jobs(n integer)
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
  clock constant timestamptz := _now();
  ids constant bigint[] := array(
    select d.job_id from discarded_job d order by d.job_id limit n for update skip locked);
  gone bigint[];
  skipped bigint[];
begin
  if cardinality(ids) = 0 then
    return false;
  end if;
  -- An import can bring a job back with the same id.
  gone := array(
    select x.id from unnest(ids) x (id)
    where not exists (select from _stored_job(x.id, clock) offset 0));
  perform _delete_side_rows(gone);
  -- _sweep_external_ids decides whether an id is free.
  update job_external_id e
  set sweep_at = '-infinity'
  where e.ctid = any (array(
    select x.ctid from job_external_id x
    where x.job_id = any (gone) and x.number = 1
    for update skip locked));

  skipped := _with_postponed_side_rows(gone);
  delete from discarded_job d where d.job_id = any (ids) and d.job_id <> all (skipped);
  return found and cardinality(ids) = n;
end
$$;
