-- _commit_check_interval: the time between the claims of an idle consumer while _awaits_commit is
-- true.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _commit_check_interval()
returns interval
language sql
immutable
return interval '500 ms';
