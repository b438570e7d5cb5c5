-- _lock_and_cancel_batch: calls _cancel_batch, if possible in the subtransaction that has locked
-- the jobs.
--
-- Locks:  the jobs and their descendants (NOWAIT), and then as _cancel_batch; none in a dry
--         run.
-- Notes:  _lock_jobs locks in a subtransaction of its own, so a job that is then deleted has a
--         multixact. No scan can mark the index entries of such a row as dead. Until a vacuum, the
--         search for each batch could therefore visit the rows of all earlier batches.
create or replace function _lock_and_cancel_batch(
  filter jsonb,
  ids bigint[],
  dry_run boolean,
  cascade boolean
)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  members bigint[];
  locked bigint[];
  has_all boolean := false;
begin
  -- Only the first batch of a transaction does this, to limit the number of subtransactions.
  if not dry_run and cardinality(ids) > 1 and _declined_locks() = 0 then
    begin
      members := _subtree_ids(ids);
      while not has_all loop
        -- Waiting with a part of the locks could deadlock. The error releases them instead.
        locked := array(select j.id from job j where j.id = any (members) for update nowait);
        -- A job can gain children until it is locked, so read the trees again.
        members := _subtree_ids(ids);
        has_all := not exists (select unnest(members) except select unnest(locked));
      end loop;
      return query select * from _cancel_batch(filter, ids, dry_run, cascade);
      return;
    exception when lock_not_available then
      if has_all then
        raise;
      end if;
    end;
  end if;
  return query select * from _cancel_batch(filter, ids, dry_run, cascade);
end
$$;
