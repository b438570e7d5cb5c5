-- _job_of_done: converts a row of done_job, with its restore_data, to a row of job, by column name.
--
-- Notes:  The JSON columns are not converted, because they may be too large to nest.
create or replace function _job_of_done(ended done_job)
returns job
language plpgsql
stable
set search_path from current
as $$
declare
  converted job := jsonb_populate_record(null::job, ended.restore_data);
begin
  converted.lane_id := _lane_id(ended.queue_id, ended.priority);
  converted.headers := ended.headers;
  converted.progress := ended.progress;
  converted.payload := ended.payload;
  ended.headers := null;
  ended.progress := null;
  ended.payload := null;
  ended.result := null;
  return jsonb_populate_record(converted, jsonb_strip_nulls(to_jsonb(ended)));
end
$$;
