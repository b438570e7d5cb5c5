-- _imported_job: converts the record of a live job to a row of job, with the ids of this database.
create or replace function _imported_job(fields jsonb, queue_id bigint)
returns job
language plpgsql
stable
set search_path from current
as $$
declare
  j job := jsonb_populate_record(null::job, fields - '{payload,progress}'::text[]);
begin
  j.id := _imported_id(j.id);
  j.lane_id := _lane_id(queue_id, (fields ->> 'priority')::integer);
  j.settings := _imported_id(j.settings, 'settings');
  j.waits_for := _imported_id(j.waits_for);
  j.parent_id := _imported_id(j.parent_id);
  j.tree_id := _imported_id(j.tree_id);
  j.progress := fields -> 'progress';
  j.payload := fields -> 'payload';
  return j;
end
$$;
