-- _spread_clock: returns the time from which each of n jobs of a batch with groups counts its run
-- time. It is `clock` for the first 100 jobs, and a microsecond later for each further 100.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A search in a group starts at the time of the queue's tail (_queue_tail), and job_place
--         has no id to break ties. If a large batch shared one run_at, each claim would pass all
--         of the group's finished jobs that a held snapshot can see.
--         Inserting 100 jobs takes longer than a microsecond, so later jobs still follow the batch.
create or replace function _spread_clock(clock timestamptz, n integer)
returns timestamptz[]
language sql
stable
return array(
  select clock + i / 100 * interval '1 microsecond' from generate_series(0, n - 1) i order by i);
