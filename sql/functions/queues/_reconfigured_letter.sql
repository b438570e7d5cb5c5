-- _reconfigured_letter: returns the payload of a dead letter after its job has got the current
-- settings of its queue. Returns null if nothing changes, or if the job cannot be replayed.
--
-- Notes:  Without restore_data, the job gets the current settings when it is replayed.
create or replace function _reconfigured_letter(letter jsonb)
returns jsonb
language plpgsql
stable
set search_path from current
as $$
declare
  origin queue;
  saved record;
  wanted jsonb;
begin
  if jsonb_typeof(letter -> 'restore_data') is distinct from 'object' then
    return null;
  end if;
  origin := _find_queue(letter ->> 'queue');
  saved := _letter_settings(letter, origin);
  wanted := _job_settings(origin, saved.own);
  return case when wanted <> saved.applied then jsonb_set(letter, '{restore_data}',
    jsonb_strip_nulls(letter -> 'restore_data' || wanted || saved.own || jsonb_build_object(
      'own', array(select jsonb_object_keys(saved.own - 'keep_done'))))) end;
exception when data_exception or sqlstate 'JQ001' then
  return null;
end
$$;
