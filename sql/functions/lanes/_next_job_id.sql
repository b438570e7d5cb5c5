-- _next_job_id: returns a new job id to a caller that has not registered as a producer yet.
--
-- Locks:  as _handle_failover.
-- Raises: 2200H if the shard has used all of its ids.
-- Notes:  The planner inlines it. Like _watermark, it relies on the search_path of its caller.
create or replace function _next_job_id()
returns bigint
language sql
volatile
as $$
select case
  when _failover_is_checked() then nextval('job_id_seq')
  when _handle_failover() is not null then nextval('job_id_seq')
end
$$;
