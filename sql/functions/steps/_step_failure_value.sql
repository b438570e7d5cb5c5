-- _step_failure_value: returns what a handler learns of a step's final failure.
create or replace function _step_failure_value(f step_failure)
returns jsonb
language sql
stable
return jsonb_build_object('exception', f.exception, 'message', f.message, 'data', f.data);
