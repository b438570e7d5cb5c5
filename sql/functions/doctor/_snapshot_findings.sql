-- _snapshot_findings: returns doctor's findings about transactions and slots that delay vacuum.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _snapshot_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
begin
  return query
  select 'warning', 'long transaction', format('pid %s', a.pid),
    format('%s, open for %s: %s', a.usename, date_trunc('second', clock - a.xact_start), a.state),
    'Tables grow because vacuum cannot remove rows that the transaction can see. End it, or call '
      'pg_terminate_backend(pid).'
  from pg_stat_activity a
  where a.xact_start < clock - interval '5 minutes'
    -- Transactions in other databases do not delay vacuum here. A walsender has no database.
    and (a.datname is null or a.datname = current_database())
    and (a.backend_xmin is not null or a.backend_xid is not null)
    and a.pid <> pg_backend_pid();

  return query
  select 'warning', 'prepared transaction', p.gid, format('since %s', p.prepared),
    'The transaction delays vacuum. Run COMMIT PREPARED or ROLLBACK PREPARED.'
  from pg_prepared_xacts p
  where p.database = current_database() and p.prepared < clock - interval '5 minutes';

  return query
  select 'warning', 'replication slot holds back vacuum', s.slot_name::text,
    case when s.active then 'active' else 'not active' end,
    'Drop the slot if it is no longer needed.'
  from pg_replication_slots s
  where num_nonnulls(s.xmin, s.catalog_xmin) > 0 and not s.active;
end
$$;
