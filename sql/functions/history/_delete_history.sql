-- _delete_history: deletes up to 100,000 rows that expired before today from a history partition,
-- and returns the number of days that they belonged to.
--
-- Locks:  the deleted rows.
-- Raises: nothing.
-- Notes:  For partitions that also hold unexpired rows: done_job_long, and a partition of the ring
--         that was used again before a sweep truncated it.
create or replace function _delete_history(part regclass, today date)
returns bigint
language plpgsql
volatile
set search_path from current
set enable_seqscan = off
set enable_sort = off
set jit = off
as $$
declare
  days bigint;
begin
  execute format($sql$
    with deleted as (
      delete from %1$s
      where ctid = any (array(
        select ctid from %1$s
        where (keep_until at time zone 'UTC')::date < $1
        order by (keep_until at time zone 'UTC')::date
        limit 100000))
      returning keep_until
    )
    select count(distinct (keep_until at time zone 'UTC')::date) from deleted$sql$, part)
  into days using today;
  return days;
end
$$;
