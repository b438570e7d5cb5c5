-- _old_xid_age: returns the age from which a transaction id counts as holding back vacuum.
--
-- Notes:  PostgreSQL does not record when it assigned an id, but the time series does. The result
--         is the age of an id from at least five minutes ago, or 100,000 if there is no such id.
create or replace function _old_xid_age(clock timestamptz)
returns integer
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  known constant integer := (
    select age((m.xact & 4294967295)::text::xid) from queue_minute m
    where m.minute between clock - interval '20 minutes' and clock - interval '6 minutes'
    order by m.minute desc
    limit 1);
begin
  return case when known > 0 then known else 100000 end;
end
$$;
