-- _is_plain_follow_up: returns whether the option on_failure is valid and has no settings, only the
-- name of a queue and perhaps headers.
create or replace function _is_plain_follow_up(on_failure jsonb)
returns boolean
language sql
immutable
return case when jsonb_typeof(on_failure -> 'queue') = 'string'
  then on_failure - '{queue,headers}'::text[] = '{}'
    and coalesce(jsonb_typeof(on_failure -> 'headers'), 'object') = 'object'
    and _fits(on_failure, _max_follow_up_bytes())
  else false end;
