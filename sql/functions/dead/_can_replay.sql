-- _can_replay: returns whether a payload is that of a dead letter and has the keys that a replay
-- needs.
create or replace function _can_replay(payload jsonb)
returns boolean
language sql
immutable
return payload ->> 'schema' = 'pgq_sql.dead-letter.v1'
  and jsonb_typeof(payload -> 'queue') = 'string'
  and payload ? 'payload';
