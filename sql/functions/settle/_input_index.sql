-- _input_index: returns the index of a job's arguments in a batch. ids and indexes come from
-- _sort_batch.
--
-- Notes:  width_bucket is a binary search.
create or replace function _input_index(job_id bigint, ids bigint[], indexes integer[])
returns integer
language sql
immutable
return indexes[width_bucket(job_id, ids)];
