-- _seconds: converts reported seconds to an interval, limited to what an interval can hold.
create or replace function _seconds(seconds double precision)
returns interval
language sql
immutable
return make_interval(secs => float8smaller(seconds, 1e12));
