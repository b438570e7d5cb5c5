-- _import_external_ids: assigns the external ids of an import to their jobs.
--
-- Locks:  as _obtain_external_id, in sorted order.
-- Raises: JQ004 if the external id of a live job names another job.
-- Notes:  A dead or done job is imported without an external id that is in use.
create or replace function _import_external_ids()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  wanted record;
  holder bigint;
begin
  for wanted in
    select (_find_queue(l.fields ->> 'queue')).id as queue_id, r.external_id, r.job_id, l.line,
      r.job_id in (select j.id from import_line j where j.type = 'job') as live
    from import_line l, jsonb_populate_record(null::job_external_id, l.fields) r
    where l.type = 'external_id'
    order by 1, 2
  loop
    holder := _obtain_external_id(wanted.queue_id, wanted.external_id);
    continue when holder is not null and not wanted.live;
    if holder is not null then
      raise exception 'line %: job % already has the external id', wanted.line, holder
        using errcode = 'JQ004', hint = 'Delete that job, or edit the external id in the file.';
    end if;
    perform _assign_external_id(wanted.queue_id, wanted.external_id, _imported_id(wanted.job_id));
  end loop;
end
$$;
