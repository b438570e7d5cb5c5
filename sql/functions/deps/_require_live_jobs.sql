-- _require_live_jobs: the given jobs, ascending, if all of them live; an error if not.
--
-- Locks:  their rows, let go at once; the lock of _link_lock_key until the transaction ends.
-- Raises: JQ003 one of them is no live job.
-- Notes:  Only a lock tells that nobody is just ending a job. Held until the commit it would hold
--         up the ack, so it is taken in a subtransaction that is rolled back. Whoever loses one of
--         them later sees the other lock, which is taken before, and leaves word (_record_link_outcome).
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
  loop
    begin
      alive := array(select j.id from job j where j.id = any (ids) order by j.id for key share);
      raise exception 'seen' using errcode = 'JQ004';
    exception when sqlstate 'JQ004' then
      null;
    end;
    select * into missing from (select unnest(ids) except select unnest(alive)) u limit 1;
    if not found then
      return alive;
    end if;
    -- A producer may have replaced it meanwhile.
    if _lost_or_gone(missing) = 'gone' then
      raise exception 'no such live job to depend on'
        using errcode = 'JQ003',
          detail = format('job %s', missing),
          hint = 'It has ended, or never was. Enqueue both in one transaction.';
    end if;
  end loop;
end
$$;

comment on function _require_live_jobs is 'The given jobs, if all of them live. Private.';
