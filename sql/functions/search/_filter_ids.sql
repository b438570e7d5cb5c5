-- _filter_ids: returns the ids that a filter lists, or null if it has no key `ids`.
--
-- Notes:  An array literal may quote its elements, so the ids may be JSON numbers or strings.
create or replace function _filter_ids(filter jsonb)
returns bigint[]
language sql
immutable
return translate(filter ->> 'ids', '[]', '{}')::bigint[];
