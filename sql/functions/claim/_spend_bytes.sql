-- _spend_bytes: subtracts a claimed job from _max_bytes, and returns true.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _spend_bytes(payload jsonb, headers jsonb)
returns boolean
language sql
volatile
return set_config(_setting_name('max_bytes'),
  (_max_bytes() - _payload_bytes(payload, headers))::text, true) is not null;
