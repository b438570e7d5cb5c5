-- import_jobs: validates and stores lines of an export, and imports them at its end record.
--
-- Locks:  at the end record, as _apply_import.
-- Raises: 22023 for an invalid line; 25001 above READ COMMITTED; as _check_options and
--         _apply_import.
-- Notes:  The trigger of import_line rejects a commit before the end record.
create or replace function import_jobs(lines text[], options jsonb default '{}')
returns table (item text, count bigint)
language plpgsql
volatile
security definer
set search_path from current
set timezone = 'UTC'
set enable_seqscan = off
set jit = off
as $$
declare
  -- Line numbers continue from the earlier calls of an unfinished import.
  lines_setting constant text := _setting_name('import');
  number bigint := coalesce(nullif(current_setting(lines_setting, true), '')::bigint, 0);
  kind text := (select l.type from import_line l where l.type = 'header');
  line text;
  parsed jsonb;
  known text[];
  required text[];
  batch import_line[];
  cause text;
  omitted text;
begin
  perform _check_caller('import_jobs');
  perform _check_options(options);
  perform _require_read_committed('import_jobs');
  perform _check_not_null('lines', lines);
  begin
    foreach line in array lines loop
      number := number + 1;
      continue when coalesce(ltrim(line, E' \t\r\n'), '') = '';
      parsed := line::jsonb;
      if kind is null and not parsed @> '{"type": "header", "format": "pgq_sql.export"}' then
        raise exception 'expected the header of a pgq_sql export' using errcode = '22023';
      elsif kind is null and parsed -> 'version' <> '1' then
        raise exception 'unsupported format version; this schema reads version 1'
          using errcode = '22023';
      elsif kind = 'end' or kind is not null and parsed ->> 'type' = 'header' then
        raise exception 'the input must contain exactly one export' using errcode = '22023';
      elsif kind is distinct from parsed ->> 'type' then
        kind := coalesce(parsed ->> 'type', '');
        select f.known, f.required into known, required from _record_fields(kind) f;
      end if;
      parsed := parsed - 'type';
      perform _check_record(kind, parsed, known, required);
      batch := batch || (
        number, kind, case when kind <> 'queue' then parsed ->> 'id' end, parsed)::import_line;
    end loop;
  exception when data_exception or program_limit_exceeded then
    get stacked diagnostics cause = pg_exception_detail;
    -- The detail of a JSON syntax error can quote a payload.
    raise exception 'line %: %', number, left(sqlerrm, 300)
      using errcode = '22023',
        detail = case when sqlstate = '22P02' and cause <> ''
          then 'each line must be one complete JSON object' else cause end;
  end;
  set constraints import_committed deferred;
  insert into import_line select * from unnest(batch);
  perform set_config(lines_setting, case when kind = 'end' then '0' else number::text end, true);
  if kind = 'end' then
    -- Only the export of an earlier release omits anything.
    select string_agg(format('%s: %s', k.name, o.value), ', ' order by k.name) into omitted
    from import_line l, unnest('{schedules,subscriptions}'::text[]) k (name),
      jsonb_path_query(l.fields -> 'omitted' -> k.name, 'strict $ ? (@ > 0)') o (value)
    where l.type = 'end';
    return query select * from _apply_import();
    if omitted is not null then
      raise warning 'the release that wrote this export omitted schedules and subscriptions'
        using errcode = '01JQ1',
          detail = format('omitted %s', omitted),
          hint = 'Create those that this database lacks with schedule and subscribe.';
    end if;
  end if;
end
$$;

comment on function import_jobs is $comment$
Imports the lines of `export_jobs`.

Jobs get new ids. Missing queues are created, and existing queues keep their settings and those of
their groups. Errors, steps, links, keys and the deadlines of waits are preserved.

Missing named limits are created with their pauses and recent starts, and existing ones are not
changed. The call warns if an existing queue lacks a named limit that it has in the export.

Missing subscriptions and schedules are added. A new schedule is paused until `resume_schedule` or,
unless it was paused in the source, the next call of `schedule` or `declare_schedules` for it. The
call names the latter in a warning. An existing schedule is not changed.

In an existing queue, ready jobs follow the backlog, but groups are ordered by the original run
times. A dead or done job loses a dedup window or external id that is in use. Changes to queue
settings wait from the last line until the commit.

A job is identified by its id in the export, `enqueued_at`, payload and headers. It is skipped if an
earlier import has added it to the queue, unless `purge_queue` has deleted that copy. It is also
skipped if the queue still has the original, unless that has been cancelled since the export, or if
its external id names its dead letter. A live or dead job whose tree or dependencies include an
imported job is never skipped, but its copy has no external id or dedup key.

The call with the last line returns a count for each record type, for `existing_queue`, for
`released_job` and, if jobs were skipped, for `existing_job`. Other calls return no rows.

Arguments:
  lines: The next lines of the export, in order. They can be divided among any number of calls in
    one transaction, which cannot commit without the last line.
  options: Reserved. Any key raises JQ005.

Errors: 22023, which names the invalid line; JQ004 if the dedup key or external id of a live job is
in use, a queue has another policy, or a schedule exists for another queue; JQ005; 25001 above READ
COMMITTED.

Example:
  create temporary table backup as select array(select pgq_sql.export_jobs()) as lines;
  select pgq_sql.purge_queue('emails');
  select * from pgq_sql.import_jobs(lines => (select lines from backup));
$comment$;
