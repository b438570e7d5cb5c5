-- _check_counts: validates `counts` of report_worker.
--
-- Raises: 22023.
create or replace function _check_counts(counts jsonb)
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  integers constant text[] := array['completed', 'retried', 'dead', 'waits', 'runs'];
  known constant text[] :=
    integers || array['wait_seconds', 'max_wait_seconds', 'run_seconds', 'max_run_seconds'];
  figure record;
begin
  if jsonb_typeof(counts) <> 'object' or counts @? 'strict $.* ? (@.type() != "object")' then
    raise exception 'counts must be a JSON object with an object for each queue'
      using errcode = '22023', hint = 'For example {"mail": {"completed": 3}}.';
  end if;
  for figure in select f.key, f.value from jsonb_each(counts) q, jsonb_each(q.value) f loop
    if figure.key <> all (known) then
      raise exception 'counts has the unknown key "%"', left(figure.key, 50)
        using errcode = '22023', hint = 'The keys are ' || array_to_string(known, ', ') || '.';
    elsif not _is_number_between(figure.value, 0, 1e15, whole => figure.key = any (integers)) then
      raise exception 'counts has % = %, which must be % from 0 to 1e15',
        figure.key, left(figure.value::text, 50),
        case when figure.key = any (integers) then 'an integer' else 'a number' end
        using errcode = '22023';
    end if;
  end loop;
end
$$;
