-- _check_task_counts: validates the option task_counts of report_worker.
--
-- Raises: 22023.
create or replace function _check_task_counts(task_counts jsonb)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if jsonb_typeof(task_counts) <> 'object'
    or task_counts @? 'strict $.* ? (@.type() != "object" || @.*.type() != "object")'
  then
    raise exception 'task_counts must be a JSON object with an object for each queue and task'
      using errcode = '22023', hint = 'For example {"mail": {"send": {"completed": 3}}}.';
  end if;
  perform _check_counts(q.value) from jsonb_each(task_counts) q;
end
$$;
