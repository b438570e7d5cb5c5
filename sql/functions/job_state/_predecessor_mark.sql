-- _predecessor_mark: returns the link.result of the link from a successor to its predecessor.
--
-- Notes:  The link of any other dependency has no result; see table link.
create or replace function _predecessor_mark()
returns jsonb
language sql
immutable
return '"predecessor"'::jsonb;
