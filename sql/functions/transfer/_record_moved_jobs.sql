-- _record_moved_jobs: records the shard to which jobs have moved, and deletes old records.
--
-- Locks:  the rows of moved_jobs. The caller has called _lock_queue_table.
create or replace function _record_moved_jobs(ids bigint[], new_shard integer)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  delete from moved_jobs m where m.moved_at < _now() - interval '30 days';
  insert into moved_jobs (first_id, last_id, shard, moved_at, job_ids)
  select min(n.id), max(n.id), new_shard, _now(), array_agg(n.id)
  from (select u.id, row_number() over (order by u.id) as ordinal from unnest(ids) u (id)) n
  group by n.ordinal / 10000
  -- A restored backup can use an id again.
  on conflict (last_id) do update
  set (first_id, shard, moved_at, job_ids) = (
    excluded.first_id, excluded.shard, excluded.moved_at, excluded.job_ids);
end
$$;
