-- _is_dead_letter: returns whether a payload is that of a dead letter.
create or replace function _is_dead_letter(payload jsonb)
returns boolean
language sql
immutable
return payload ->> 'schema' = 'pgq_sql.dead-letter.v1' and payload ->> 'queue' is not null;
