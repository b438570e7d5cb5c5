-- _jobs_to_import: returns the key in imported_job of each job of the running import.
--
-- Notes:  The id is not enough, because another database uses the same ids. The digest covers no
--         state, so it is the same in a later export. It is stored, so later releases must compute
--         the same values.
create or replace function _jobs_to_import()
returns table (queue_id bigint, old_id bigint, digest bigint)
language sql
stable
set search_path from current
as $$
  select
    coalesce((select q.id from queue q where q.name = l.fields ->> 'queue' and q.current), 0),
    l.id,
    hashtextextended(jsonb_build_array(
      l.fields -> 'queue', extract(epoch from (l.fields ->> 'enqueued_at')::timestamptz),
      l.fields -> 'headers', l.fields -> 'payload')::text, 0)
  from import_line l
  where l.type in ('job', 'dead_job', 'done_job')
$$;
