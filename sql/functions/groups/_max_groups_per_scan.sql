-- _max_groups_per_scan: returns how many groups one scan of a queue may lock or select for parking.
--
-- Notes:  Each group lock takes an entry in the server's shared lock table.
create or replace function _max_groups_per_scan()
returns integer
language sql
immutable
return 250;
