-- _tracked_task: returns the task name in a JSON value, or '' if it is no name or is too long.
create or replace function _tracked_task(name jsonb)
returns text
language sql
immutable
return case
  when jsonb_typeof(name) = 'string' and length(name ->> 0) <= 200 then name ->> 0
  else ''
end;
