-- _snapshot_findings: returns doctor's findings about transactions, standbys and slots that delay
-- vacuum.
--
-- Notes:  Every role sees the transaction ids of a session, but not when its transaction began.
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
  old_age constant integer := _old_xid_age(clock);
begin
  return query
  select 'warning', 'long transaction', format('pid %s', a.pid),
    format('%s, open for %s: %s', a.usename, date_trunc('second', clock - a.xact_start), a.state),
    format('Tables grow because vacuum cannot remove rows that the transaction can see. Let a '
      'backup, migration, index build or running job finish, because ending the session loses its '
      'work. If the transaction is abandoned or stuck, run: select pg_terminate_backend(%s);',
      a.pid)
  from pg_stat_activity a
  where a.xact_start < clock - interval '5 minutes'
    -- Transactions in other databases do not delay vacuum here. A walsender has no database.
    and (a.datname is null or a.datname = current_database())
    and (a.backend_xmin is not null or a.backend_xid is not null)
    -- A vacuum does not delay other vacuums, and ending autovacuum makes tables grow.
    and a.backend_type <> 'autovacuum worker'
    and a.pid not in (select v.pid from pg_stat_progress_vacuum v)
    and a.pid <> pg_backend_pid();

  return query
  select case when max(h.age) >= old_age then 'warning' else 'info' end,
    'cannot see transactions', format('role "%s"', current_user),
    format('%s open transactions have a hidden start; the oldest, pid %s, is %s transactions old',
      count(*), (array_agg(h.pid order by h.age desc, h.pid))[1], max(h.age)),
    format('Long transactions go unreported. Keep track_activities on, and as an administrator '
      'run: grant pg_read_all_stats to %I;', current_user)
  from (
    select a.pid, greatest(age(a.backend_xmin), age(a.backend_xid)) as age
    from pg_stat_activity a
    where (a.query = '<insufficient privilege>' or a.state = 'disabled')
      and a.datname = current_database()
      -- Autovacuum has no role, and does not delay other vacuums.
      and a.usesysid is not null
      and a.pid <> pg_backend_pid()
  ) h
  where h.age is not null
  having count(*) > 0;

  return query
  select 'warning', 'standby holds back vacuum', format('pid %s', r.pid),
    format('standby "%s" needs a snapshot that is %s transactions old', r.application_name,
      age(r.backend_xmin)),
    'End the long transaction on the standby, or turn off its hot_standby_feedback.'
  from pg_stat_replication r
  where age(r.backend_xmin) >= old_age;

  return query
  select 'warning', 'prepared transaction', p.gid, format('since %s', p.prepared),
    format('The transaction delays vacuum. Ask its transaction manager whether the other '
      'participants committed. If so, use COMMIT PREPARED. Otherwise, to discard it, run: '
      'rollback prepared %L;', p.gid)
  from pg_prepared_xacts p
  where p.database = current_database() and p.prepared < clock - interval '5 minutes';

  return query
  select 'warning', 'replication slot holds back vacuum', s.slot_name::text,
    case when s.active then format('active, and %s transactions behind', age(s.xmin))
      else 'not active' end,
    case when s.active
      then 'End the long transaction on the standby, or turn off its hot_standby_feedback.'
      else format('Start the standby or subscriber that uses the slot. Without the slot, it may '
        'have to be set up again. If it is no longer needed, run: '
        'select pg_drop_replication_slot(%L);', s.slot_name) end
  from pg_replication_slots s
  where case when s.active then age(s.xmin) >= old_age
    else num_nonnulls(s.xmin, s.catalog_xmin) > 0 end;
end
$$;
