-- _last_excess_start: returns one row with the time of the last bucket that must leave a sliding
-- window until the sum of the others is at most `allowed`. It is null if none must.
--
-- Notes:  The planner inlines this function.
create or replace function _last_excess_start(times timestamptz[], counts bigint[], allowed bigint)
returns setof timestamptz
language sql
stable
as $$
  select max(b.at)
  from (
    select c.at, sum(c.n) over (order by c.at desc) as total from unnest(times, counts) c (at, n)
  ) b
  where b.total > allowed
$$;
