-- _tombstone: returns link.job_id for a row that only records that on_id has failed.
create or replace function _tombstone()
returns integer
language sql
immutable
return 0;
