-- _record_unfinished_maintenance: makes this session's next claim from a queue continue its
-- maintenance.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _record_unfinished_maintenance(queue_id bigint)
returns text
language sql
volatile
return _set_next_maintenance(queue_id, 0);
