-- _letter_options: returns the options of the job that a dead letter describes, or null if the
-- payload is not that of a dead letter.
--
-- Notes:  Any producer can write such a payload, so no value is cast.
create or replace function _letter_options(payload jsonb)
returns jsonb
language sql
stable
return case when payload ->> 'schema' = 'pgq_sql.dead-letter.v1' then
  jsonb_strip_nulls(jsonb_build_object(
    'expires_in', case when payload #> '{restore_data,own}' ? 'expires_in'
      then payload #>> '{restore_data,expires_in}' end,
    'on_dead', nullif(payload #>> '{restore_data,on_dead}', 'declared'),
    'keep_done', payload #>> '{options,keep_done}',
    'keep_dead', payload #>> '{options,keep_dead}',
    'max_run_time', payload #>> '{options,max_run_time}',
    'on_failure', case when jsonb_typeof(payload #> '{options,on_failure,queue}') = 'string'
      then payload #> '{options,on_failure}' end))
end;
