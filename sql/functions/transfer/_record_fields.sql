-- _record_fields: returns the known and the required fields of a type of export record.
--
-- Raises: 22023 for an unknown type.
-- Notes:  The fields are the columns of a table, so that a new column cannot be lost in an export.
create or replace function _record_fields(type text, out known text[], out required text[])
language plpgsql
stable
set search_path from current
as $$
begin
  select t.added || array_agg(a.attname::text),
    t.added || array_agg(a.attname::text) filter (where a.attnotnull)
  into known, required
  from (
    values
      ('header', null::regclass, '{format,version}'::text[]),
      ('named_limit', 'named_limit', '{name}'),
      ('queue', 'queue', '{queue,options}'),
      ('group_setting', 'group_setting', '{queue}'),
      ('group_starts', null, '{queue,group_key,started_at,starts}'),
      ('job', 'job', '{queue,priority}'),
      ('dead_job', 'dead_job', '{queue}'),
      ('done_job', 'done_job', '{queue}'),
      ('error', 'job_error', '{}'),
      ('run_limit', null, '{job_id,max_run_time}'),
      ('retention', null, '{job_id,keep_dead}'),
      ('failure_hook', 'failure_hook', '{}'),
      ('step', 'job_step', '{name}'),
      ('step_failure', 'step_failure', '{name}'),
      ('retry_state', 'retry_state', '{}'),
      ('link', 'link', '{}'),
      ('dedup_key', 'dedup', '{queue}'),
      ('external_id', null, '{queue,external_id,job_id}'),
      ('unpark', 'passed_over', '{queue}'),
      ('schedule', null, '{name,queue,misfire,overlap,priority,payload,paused}'),
      ('subscription', null, '{queue,pattern}'),
      ('end', null, '{records,omitted}')
  ) t (name, relation, added)
  left join pg_attribute a on a.attrelid = t.relation and a.attnum > 0 and not a.attisdropped
    and a.attname not in ('name', 'lane_id', 'queue_id', 'at_commit', 'sweep_at', 'bytes')
  where t.name = type
  group by t.added;
  if not found then
    raise exception 'unknown record type "%"', left(type, 200) using errcode = '22023';
  elsif type = 'named_limit' then
    known := known || '{paused_until,started_at,costs}'::text[];  -- from other tables
  elsif type = 'queue' then
    -- paused_until is in another table. Only releases before 0013 write retry_limit_given.
    known := known || '{retry_limit_given,paused_until}'::text[];
  elsif type = 'step' then
    known := known || '{signals,sleep,abandoned}'::text[];  -- the columns of job_wait
  elsif type = 'schedule' then
    known := array(
      select a.attname::text from pg_attribute a
      where a.attrelid = 'schedule'::regclass and a.attnum > 0 and not a.attisdropped
        and a.attname not in ('times', 'changed_at', 'tick_at', 'due_at', 'last_error')
    ) || 'options'::text;
  end if;
end
$$;
