-- _expiry_overlap: how far before _expiry_checked_at a search for expired jobs starts, to find the
-- jobs of producers that were still open then.
create or replace function _expiry_overlap()
returns interval
language sql
immutable
return interval '3 seconds';
