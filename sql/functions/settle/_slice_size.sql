-- _slice_size: returns the most items with text or jsonb arguments that one statement settles.
--
-- Notes:  Subscripting an array of those types takes linear time.
create or replace function _slice_size()
returns integer
language sql
immutable
return 1000;
