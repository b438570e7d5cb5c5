-- _job_of_dead: converts a row of dead_job to a row of job, by column name.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The JSON columns are not converted, because they may be too large to nest.
create or replace function _job_of_dead(dead dead_job)
returns job
language plpgsql
stable
set search_path from current
set extra_float_digits = 1
as $$
declare
  converted job;
begin
  converted.lane_id := _lane_id(dead.queue_id, dead.priority);
  converted.last_error := dead.error;
  converted.headers := dead.headers;
  converted.progress := dead.progress;
  converted.payload := dead.payload;
  dead.headers := null;
  dead.progress := null;
  dead.payload := null;
  return jsonb_populate_record(converted, jsonb_strip_nulls(to_jsonb(dead)));
end
$$;
