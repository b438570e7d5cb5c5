-- _recent_history: returns the ids of up to n jobs of these queues that have ended since a time.
--
-- Notes:  The planner settings are those of _search_history_index.
create or replace function _recent_history(queue_ids bigint[], since timestamptz, n integer)
returns bigint[]
language plpgsql
stable
set search_path from current
as $$
begin
  return array(
    select d.id from done_job d where d.queue_id = any (queue_ids) and d.done_at >= since limit n);
end
$$;
