-- _sweep_discarded_jobs: makes the side rows of up to n jobs in discarded_job due, and returns
-- whether more jobs may be left.
--
-- Locks:  the rows of discarded_job and those side rows (SKIP LOCKED).
-- Notes:  A job with a locked row stays in the table, because a sweep that still saw it as dead or
--         done may be postponing that row.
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
  ids constant bigint[] := array(
    select d.job_id from discarded_job d order by d.job_id limit n for update skip locked);
  side record;
  locked tid[];
  skipped bigint[] := '{}'::bigint[];
begin
  if cardinality(ids) = 0 then
    return false;
  end if;
  for side in
    select s.side_table, array_agg(s.address) as addresses, array_agg(s.job_id) as job_ids
    from _postponed_side_rows(ids) s
    group by s.side_table
  loop
    execute format('select array(select ctid from %s where ctid = any ($1) for update skip locked)',
      side.side_table)
    into locked using side.addresses;
    execute format('update %s set sweep_at = ''-infinity'' where ctid = any ($1)', side.side_table)
    using locked;
    skipped := skipped || array(
      select u.id from unnest(side.addresses, side.job_ids) u (address, id)
      where u.address not in (select unnest(locked)));
  end loop;
  delete from discarded_job d where d.job_id = any (ids) and d.job_id <> all (skipped);
  return found and cardinality(ids) = n;
end
$$;
