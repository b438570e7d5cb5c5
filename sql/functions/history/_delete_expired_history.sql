-- _delete_expired_history: deletes up to n rows that expired before today from a history partition,
-- and returns the number of days that they belonged to.
--
-- Locks:  the deleted rows.
-- Notes:  For claims, for partitions that a sweep cannot lock, and for those that also hold
--         unexpired rows: done_job_long, and a partition of the ring that was used again before a
--         sweep truncated it.
--         It stops after the row that exceeds the bytes of the call's budget. As in
--         _purge_dead_jobs, the stored size counts. n rows spend all the bytes, which tells the
--         caller that work is left.
--         The rows are not locked when they are selected, so the deletion tests them again. IS TRUE
--         keeps it from using the index.
create or replace function _delete_expired_history(part regclass, today date, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set enable_seqscan = off
set enable_sort = off
set jit = off
as $$
declare
  allowed constant bigint := (_budget_left('history')).bytes;
  address tid;
  size bigint;
  taken tid[] := array[]::tid[];
  bytes bigint := 0::bigint;
  days bigint;
begin
  for address, size in execute format($sql$
    select ctid, pg_column_size(payload)::bigint + coalesce(pg_column_size(headers), 0)
      + coalesce(pg_column_size(progress), 0) + coalesce(pg_column_size(result), 0)
      + coalesce(pg_column_size(last_error), 0)
    from %s
    where (keep_until at time zone 'UTC')::date < $1
    order by (keep_until at time zone 'UTC')::date
    limit $2$sql$, part) using today, n
  loop
    exit when bytes >= allowed;
    taken := taken || address;
    bytes := bytes + size;
  end loop;
  perform _spend_budget('history', cardinality(taken),
    case when cardinality(taken) < n then bytes else allowed end);
  execute format($sql$
    with deleted as (
      delete from %s
      where ctid = any ($2) and ((keep_until at time zone 'UTC')::date < $1) is true
      returning keep_until
    )
    select count(distinct (keep_until at time zone 'UTC')::date) from deleted$sql$, part)
  into days using today, taken;
  return days;
end
$$;
