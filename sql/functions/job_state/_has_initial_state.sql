-- _has_initial_state: returns whether job options have a key that _set_initial_state stores.
create or replace function _has_initial_state(options jsonb)
returns boolean
language sql
immutable
return options ?| '{attempt,last_error,child_results,suspended}';
