-- _warn_of_missing_limits: warns of each existing queue that lacks a named limit which it has in
-- the import.
--
-- Notes:  The queue keeps its settings, so the imported jobs run without that limit.
create or replace function _warn_of_missing_limits(existing bigint[])
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  lacking record;
begin
  for lacking in
    select l.fields ->> 'queue' as queue, string_agg(distinct n.name, ', ') as names
    from import_line l
    cross join _imported_id((l.fields ->> 'id')::bigint, 'queue') q (id)
    cross join jsonb_array_elements_text(nullif(l.fields #> '{options,limits}', 'null')) n (name)
    where l.type = 'queue' and q.id = any (existing)
      and n.name <> all (_limits_of_queues(array[q.id]))
    group by 1
    order by 1
  loop
    raise warning 'queue "%" lacks named limits that it has in the export: %',
      lacking.queue, lacking.names
      using errcode = '01JQ1',
        hint = 'The imported jobs run without them. Set the option limits with alter_queue.';
  end loop;
end
$$;
