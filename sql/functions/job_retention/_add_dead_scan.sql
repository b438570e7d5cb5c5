-- _add_dead_scan: adds a range to dead_scan.
--
-- Notes:  The exception block gives the row a new transaction id as its xmin, which is higher than
--         that of every open transaction. _recheck_dead_jobs relies on this.
create or replace function _add_dead_scan(
  queue_id bigint,
  dead_after timestamptz,
  dead_until timestamptz,
  waits boolean
)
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
  writer constant bigint := pg_current_xact_id()::text::bigint;
begin
  with merged as (
    delete from dead_scan s
    where s.queue_id = queue_id and s.dead_until = dead_until and s.writer = writer
    returning s.dead_after, s.waits
  )
  select least(dead_after, min(m.dead_after)), waits or bool_or(m.waits) is true
  into dead_after, waits
  from merged m;
  insert into dead_scan values (queue_id, dead_after, dead_until, writer, waits);
exception when unique_violation then
  raise;
end
$$;
