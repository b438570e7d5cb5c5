-- _tick_headers: adds the schedule name and the tick to a job's headers.
--
-- Notes:  The tick is formatted as ISO 8601 in UTC, regardless of the session's time zone.
create or replace function _tick_headers(headers jsonb, schedule text, tick timestamptz)
returns jsonb
language sql
stable
return coalesce(headers, '{}') || jsonb_build_object(
  'schedule', schedule, 'tick', to_jsonb(tick at time zone 'UTC') #>> '{}' || 'Z');
