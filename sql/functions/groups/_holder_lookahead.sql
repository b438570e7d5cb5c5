-- _holder_lookahead: returns how many of a group's due slot holders a search for its next jobs
-- reads, besides those that it may return.
--
-- Notes:  A group with unlimited slots can have any number of holders.
create or replace function _holder_lookahead()
returns integer
language sql
immutable
return 250;
