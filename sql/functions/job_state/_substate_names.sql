-- _substate_names: returns the substates that the filter key `state` accepts.
create or replace function _substate_names()
returns text[]
language sql
immutable
return '{retrying,sleeping,awaiting_signal}'::text[];
