-- _delete_steps: deletes the steps, waits and signals of jobs that are no longer stored. It returns
-- true if it has stopped after n rows; null means no limit.
--
-- Locks:  those rows (SKIP LOCKED).
-- Notes:  _sweep_steps finds a job only through its rows with sweep_at, so these stay until the
--         job's other rows are gone.
create or replace function _delete_steps(ids bigint[], n bigint)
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
  deleted bigint;
begin
  if not exists (select from job_step s where s.job_id = any (ids)) then
    return false;
  end if;
  delete from job_wait w
  where w.ctid = any (array(
    select x.ctid from job_wait x where x.job_id = any (ids) limit n for update skip locked));
  get diagnostics deleted = row_count;
  if deleted = n then
    return true;
  end if;
  n := n - deleted;
  delete from job_step s
  where s.ctid = any (array(
    select x.ctid from job_step x
    where x.job_id = any (ids) and x.sweep_at is null
    limit n
    for update skip locked));
  get diagnostics deleted = row_count;
  if deleted = n then
    return true;
  end if;
  ids := array(
    select unnest(ids)
    except
    select s.job_id from job_step s where s.job_id = any (ids) and s.sweep_at is null
    except
    select w.job_id from job_wait w where w.job_id = any (ids));
  delete from job_step s
  where s.ctid = any (array(
    select x.ctid from job_step x where x.job_id = any (ids) for update skip locked));
  return false;
end
$$;
