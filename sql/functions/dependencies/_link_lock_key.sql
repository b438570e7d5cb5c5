-- _link_lock_key: returns the key of the advisory lock held by transactions that used depends_on.
create or replace function _link_lock_key()
returns bigint
language sql
stable
return 'link'::regclass::bigint << 31;
