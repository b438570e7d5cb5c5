-- _error_group: returns the pattern by which errors are counted.
create or replace function _error_group(error text)
returns text
language sql
immutable
return _masked_error(error, by_address => true, by_status => true);
