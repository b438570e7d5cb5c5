-- _count_deaths: adds to the number of jobs that have died in a queue.
--
-- Locks:  the queue's rows of death_count (SKIP LOCKED).
-- Notes:  Above READ COMMITTED, locking a row that another transaction has changed is an error.
--         Such a transaction therefore updates only its own row, and may fail to absorb others.
create or replace function _count_deaths(queue text, deaths bigint, clock timestamptz)
returns void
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
  this_minute constant timestamptz := date_bin('1 minute', clock, 'epoch');
  shares_rows constant boolean := _is_read_committed();
  absorbed bigint;
  latest timestamptz;
begin
  update death_count d
  set deaths = d.deaths + deaths, last_at = greatest(d.last_at, clock)
  where d.ctid = (
    select o.ctid from death_count o
    where o.queue = queue collate "C" and o.minute = this_minute
      and (shares_rows or o.xact = pg_current_xact_id()::text::bigint)
    limit 1
    for update skip locked);
  if found then
    return;
  end if;
  if shares_rows then
    select * into absorbed, latest from _take_death_counts(queue);
  else
    -- An exception block uses a subtransaction, so ordinary transactions avoid it.
    begin
      select * into absorbed, latest from _take_death_counts(queue);
    exception when serialization_failure then
      absorbed := 0;
    end;
  end if;
  insert into death_count (queue, minute, deaths, last_at)
  values (queue, this_minute, deaths + coalesce(absorbed, 0), greatest(latest, clock));
end
$$;
