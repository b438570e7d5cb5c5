-- _record_sweep: records that a sweep starts now, or that a sweep has left work undone.
--
-- Locks:  none.
-- Raises: 42P01 if a downgrade drops last_sweep while the call waits for it. Given only the OID,
--         setval would raise an internal error.
create or replace function _record_sweep(unfinished boolean default false)
returns bigint
language sql
volatile
set search_path from current
as $$
  select setval(s.tableoid,
    floor(date_part('epoch', _now()) * 1000)::bigint * case when unfinished then -1 else 1 end)
  from last_sweep s
$$;
