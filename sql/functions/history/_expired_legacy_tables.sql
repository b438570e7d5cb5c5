-- _expired_legacy_tables: returns the daily history tables of release 0001 whose rows expired
-- before a day (UTC).
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _expired_legacy_tables(before_day date)
returns regclass[]
language plpgsql
stable
set search_path from current
as $$
begin
  return array(
    select c.oid::regclass
    from pg_inherits i
    join pg_class c on c.oid = i.inhrelid
    where i.inhparent = 'done_job_legacy'::regclass
      and c.relname ~ '^done_job_[0-9]{8}$'
      and c.relname < 'done_job_' || to_char(before_day, 'YYYYMMDD'));
end
$$;
