-- _slot_item: returns a cleanup item for one free slot of a group, for _unpark_group_jobs.
create or replace function _slot_item(queue_id bigint, group_key text)
returns loose_end
language sql
immutable
return row(0, queue_id, null, group_key, true)::loose_end;
