-- _longest_retry_delay: returns the retry_max_delay, in seconds, that _retry_settings would choose
-- for a retry_for of `seconds` and no other setting.
create or replace function _longest_retry_delay(seconds double precision)
returns double precision
language sql
immutable
return least(seconds / 8, 3600);
