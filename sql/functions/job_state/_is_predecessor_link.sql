-- _is_predecessor_link: returns whether a row of link leads from a successor to its predecessor.
create or replace function _is_predecessor_link(child boolean, result jsonb)
returns boolean
language sql
immutable
return not child and result is not distinct from _predecessor_mark();
