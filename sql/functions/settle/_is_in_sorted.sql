-- _is_in_sorted: tests whether ascending ids contain job_id, by binary search.
create or replace function _is_in_sorted(job_id bigint, ids bigint[])
returns boolean
language sql
immutable
return (ids[width_bucket(job_id, ids)] = job_id) is true;
