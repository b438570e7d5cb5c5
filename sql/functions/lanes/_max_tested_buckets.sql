-- _max_tested_buckets: the number of time buckets whose locks one call tests. They span ten
-- minutes.
create or replace function _max_tested_buckets()
returns integer
language sql
immutable
return 6000;
