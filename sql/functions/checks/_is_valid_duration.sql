-- _is_valid_duration: returns whether a duration is in range; see _check_duration.
create or replace function _is_valid_duration(duration interval)
returns boolean
language sql
immutable
return duration >= '0' and duration <= '9007199254740 ms'
  and date_part('epoch', duration) between 0 and 9007199254.74;
