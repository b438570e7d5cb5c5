-- _check_job_option: validates the value of a job option that is not a duration.
--
-- Raises: 22023.
create or replace function _check_job_option(name text, value jsonb)
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  type constant text := jsonb_typeof(value);
  expected text;
begin
  if name = 'child_results' then
    if type <> 'array' or exists (
      select from jsonb_array_elements('[]' || value) c
      where case when c ->> 'outcome' in ('acked', 'dead', 'cancelled')
        then c - '{outcome,result,error}'::text[] <> '{}'
          or jsonb_typeof(c -> 'error') not in ('string', 'null')
        else true end)
    then
      expected := 'an array of objects with outcome (acked, dead or cancelled), result and error';
    end if;
  else
    expected := case
      when name in ('suspended', 'dedup_aligned') and type <> 'boolean' then 'true or false'
      when name = 'last_error' and type <> 'string' then 'a string'
      when name = 'external_id' and not _is_valid_external_id(value)
        then 'a string of 1 to 1000 bytes'
      when name = 'attempt' and not _is_number_between(value, 0, 1000000, whole => true)
        then 'an integer from 0 to 1000000'
    end;
  end if;
  if expected is not null then
    raise exception '% must be %', name, expected using errcode = '22023';
  end if;
end
$$;
