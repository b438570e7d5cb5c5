-- export_jobs: returns queues and their jobs as JSON Lines.
--
-- Locks:  none.
-- Raises: as _find_queue, _check_options and _export_records.
-- Notes:  Stable, so all its statements use the snapshot of the call.
create or replace function export_jobs(queues text[] default null, options jsonb default '{}')
returns setof text
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  queue_ids bigint[];
  records bigint;
begin
  perform _check_caller('export_jobs');
  perform _check_options(options);
  queue_ids := case when queues is null then array(select distinct q.id from queue q)
    else array(select (_find_queue(u.name)).id from unnest(queues) u (name)) end;
  return query select '{"type": "header", "format": "pgq_sql.export", "version": 1}'::text;
  return query select _export_records(queue_ids);
  get diagnostics records = row_count;
  return query
  select jsonb_build_object('type', 'end', 'records', records, 'omitted', jsonb_build_object(
    'schedules', case when queues is null then (select count(*) from schedule)
      else (select count(*) from schedule s where s.queue = any (queues collate "C")) end,
    'subscriptions', (
      select count(*) from subscription s where s.queue_id = any (queue_ids))))::text;
end
$$;

comment on function export_jobs is $comment$
Returns the settings and the live, dead and done jobs of queues, as lines of JSON for `import_jobs`.

All lines come from one snapshot. Schedules and subscriptions are not exported, and the last line
counts them.

Arguments:
  queues: The names of the queues. Null exports all queues.
  options: Reserved. Any key raises JQ005.

Errors: JQ001, JQ005, 22023; JQ004 if a job is linked to a job of a queue that is not exported.

Example:
  select * from pgq_sql.export_jobs(queues => array['emails']);
$comment$;
