-- _rollout_period: returns the time for which a replaced list of schedules cannot return.
create or replace function _rollout_period()
returns interval
language sql
immutable
return interval '1 hour';
