-- _is_valid_retry_for: returns whether retry_for is in range.
create or replace function _is_valid_retry_for(retry_for interval)
returns boolean
language sql
immutable
return retry_for between '1 s' and _fixed_interval('10 years');
