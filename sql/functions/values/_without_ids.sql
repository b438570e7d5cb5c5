-- _without_ids: returns the ids that are not in `removed`, in ascending order, or null if none is.
create or replace function _without_ids(ids bigint[], removed bigint[])
returns bigint[]
language sql
immutable
return nullif(array(select unnest(ids) except select unnest(removed) order by 1), '{}');
