-- _group_lock_key: returns the key of the advisory lock under which a claim assigns a group's
-- slots.
--
-- Notes:  The lock is only ever tried. A collision just prevents concurrent claims of two groups.
create or replace function _group_lock_key(queue_id bigint, group_key text)
returns bigint
language sql
stable
return hashtextextended(group_key, queue_id # ('job'::regclass::bigint << 31));
