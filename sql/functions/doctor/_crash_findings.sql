-- _crash_findings: returns doctor's findings about jobs that keep crashing.
create or replace function _crash_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select 'warning', 'job keeps crashing', format('queue "%s"', c.queue),
    concat(format('job %s has crashed %s times in a row', c.job_id, c.crashes),
      '; task "' || c.task || '"'),
    _expired_lease_hint() || 'If so, this number keeps rising. '
      || coalesce(
        'The queue''s max_crashes dead-letters it at ' || _crash_limit(c.job_id)
          || ' crashes in a row. ',
        'Set the queue''s max_crashes to dead-letter such jobs, unless it is an outbox. ')
      || _listing_hint(jsonb_build_object('queue', c.queue, 'ids', array[c.job_id]))
  from (
    select j.*, row_number() over (partition by j.queue order by j.crashes desc, j.job_id) as place
    from crashing_jobs() j
  ) c
  -- Up to four jobs share a third crash, and any of them can be its cause.
  where c.place <= 4
  order by c.queue, c.place;
end
$$;
