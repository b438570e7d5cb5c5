-- export_jobs: returns queues and their jobs as JSON Lines.
--
-- Raises: as _queues_to_export, _check_options and _export_records.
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
    else _queues_to_export(queues) end;
  return query select '{"type": "header", "format": "pgq_sql.export", "version": 1}'::text;
  return query select _export_records(queue_ids);
  get diagnostics records = row_count;
  -- Version 1 of the format requires `omitted`.
  return query
  select jsonb_build_object('type', 'end', 'records', records, 'omitted', '{}'::jsonb)::text;
end
$$;

comment on function export_jobs is $comment$
Returns queues with their jobs, schedules and subscriptions, as lines of JSON for `import_jobs`.

All lines come from one snapshot, and include the live, dead and done jobs. A queue that holds dead
letters of the named queues is exported too. The other dead-letter queues, and the queues that an
`on_failure` names, are exported without their jobs. The named limits of all these queues are
included, with their pauses and recent starts.

Arguments:
  queues: The names of the queues. Null exports all queues.
  options: Reserved. Any key raises JQ005.

Errors: JQ001, JQ005, 22023; JQ004 if a job is linked to a job of a queue that is not exported, or
if a queue that holds the dead letters also has other jobs and is not named.

Example:
  select * from pgq_sql.export_jobs(queues => array['emails']);
$comment$;
