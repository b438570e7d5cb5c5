-- _may_be_suspect: returns whether a job with this last_error can be a suspect.
--
-- Notes:  This only saves the lookup. A handler can fail with the same text, so suspect decides.
create or replace function _may_be_suspect(last_error text)
returns boolean
language sql
immutable
return last_error is not distinct from _expiry_error();
