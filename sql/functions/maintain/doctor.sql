-- doctor: what is wrong with the queues, or about to be, and what to do.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Looks at no more than 1,000 jobs of a lane. What the owner may not see of other sessions
--         (pg_read_all_stats) it cannot tell.
create or replace function doctor()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return query select * from _snapshot_findings();
  return query select * from _queue_findings();
  return query select * from _schedule_findings();

  return query
  select 'warning', 'dead rows pile up', t.relname::text,
    format('%s dead, %s live, last autovacuum %s', t.n_dead_tup, t.n_live_tup,
      coalesce(t.last_autovacuum::text, 'never')),
    'See whether autovacuum is on and what holds it back (long transactions, slots).'
  from pg_stat_user_tables t
  where t.schemaname = current_schema()
    and t.n_dead_tup > 100000
    and t.n_dead_tup > t.n_live_tup;

  return query
  select 'error', 'function changed', coalesce(i.signature, r.signature),
    case when r.signature is null then 'new since the release was installed'
      when i.signature is null then 'missing' else 'not as the release installed it' end,
    'Find out who changed it and why; then downgrade one release and upgrade again, or restore it.'
  from _function_hashes() i
  full join routine r on r.signature = i.signature
  where i.hash is distinct from r.hash and exists (select from routine);

  return query select * from _installation_findings();

  return query
  select 'error', 'autovacuum is off', s.name, format('%s = %s', s.name, s.setting),
    'Queues need it: switch it on.'
  from pg_settings s
  where s.name in ('autovacuum', 'track_counts') and s.setting = 'off';
end
$$;

comment on function doctor is
  'Findings about the queues, one row each, none if all is well: (severity error, warning or '
  'info; finding, subject, detail, hint what to do): long transactions, open producers, leases '
  'that nobody sweeps, backlogs, dead rows, functions that were changed or are open to PUBLIC, '
  'missing privileges or installation records, autovacuum off. Later versions may add findings.';
