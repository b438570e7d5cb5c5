-- _take_death_counts: deletes a queue's unlocked rows of death_count, and returns their totals.
--
-- Locks:  those rows (SKIP LOCKED).
-- Raises: 40001 above READ COMMITTED, if another transaction has changed one of them.
create or replace function _take_death_counts(
  queue text,
  out deaths bigint,
  out last_at timestamptz
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  with taken as (
    delete from death_count d
    where d.ctid = any (array(
      select o.ctid from death_count o
      where o.queue = queue collate "C" limit 1000 for update skip locked))
    returning d.deaths, d.last_at
  )
  select sum(t.deaths)::bigint, max(t.last_at) into deaths, last_at from taken t;
end
$$;
