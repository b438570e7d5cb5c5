-- _require_live_jobs: checks that all the jobs are live and returns their ids in ascending order.
--
-- Locks:  the job rows, briefly; _link_lock_key in shared mode until the transaction ends.
-- Raises: JQ003 if a job is not live.
-- Notes:  No transaction is ending a job whose row has no xmax or was written by this one. For
--         other jobs only a row lock proves that. Holding it would block the ack, so it is taken in
--         a subtransaction that is rolled back, and so does not count toward PostgreSQL's 64.
--         A transaction in which the job fails later sees the advisory lock and writes a tombstone.
create or replace function _require_live_jobs(ids bigint[])
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  alive bigint[];
  missing bigint;
begin
  perform pg_advisory_xact_lock_shared(_link_lock_key());
  alive := array(
    select j.id from job j
    where j.id = any (ids) and (j.xmax = 0 or _written_by_this_xact(j.xmin))
    order by j.id);
  if not exists (select unnest(ids) except select unnest(alive)) then
    return alive;
  end if;
  loop
    begin
      alive := array(select j.id from job j where j.id = any (ids) order by j.id for key share);
      raise exception 'release the row locks' using errcode = 'JQ004';
    exception when sqlstate 'JQ004' then
      null;
    end;
    select * into missing from (select unnest(ids) except select unnest(alive)) u limit 1;
    if not found then
      return alive;
    end if;
    -- A producer may have replaced it meanwhile.
    if _lost_or_gone(missing) = 'gone' then
      raise exception 'depends_on contains a job that is not live'
        using errcode = 'JQ003',
          detail = concat_ws(': ', _tree_node(), format('job %s', missing)),
          hint = 'The job has ended or never existed. Enqueue both jobs in one transaction.';
    end if;
  end loop;
end
$$;
