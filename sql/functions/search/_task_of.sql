-- _task_of: returns the header `task` of a live job.
--
-- Notes:  A dead letter has the name in its payload, which is read only if has_letters is true.
create or replace function _task_of(j job, has_letters boolean)
returns jsonb
language sql
immutable
return coalesce(j.headers -> 'task',
  case when has_letters and _is_dead_letter(j.payload) then j.payload #> '{headers,task}' end);
