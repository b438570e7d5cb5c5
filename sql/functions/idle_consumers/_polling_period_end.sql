-- _polling_period_end: returns the next full or half minute, at which all consumers that poll
-- because of contention try notifications again.
create or replace function _polling_period_end(clock timestamptz)
returns timestamptz
language sql
stable
return date_bin('30 s', clock, 'epoch') + interval '30 s';
