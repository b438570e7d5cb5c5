-- _filter_ids: returns the ids that a filter lists, or null if it has no key `ids`.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _filter_ids(filter jsonb)
returns bigint[]
language sql
immutable
return translate(filter ->> 'ids', '[]', '{}')::bigint[];
