-- _queues_to_export: returns the ids of the named queues and of those with their dead letters.
--
-- Raises: as _find_queue; JQ004 if a dead-letter queue that is not named also has other jobs.
-- Notes:  An export has whole queues. The letters of other queues would be in the export of each of
--         them, and so be imported twice.
create or replace function _queues_to_export(queues text[])
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  queue_ids bigint[] := array(
    select distinct (_find_queue(u.name)).id from unnest(queues) u (name));
  reachable constant bigint[] := _with_letter_queues(queue_ids);
  origins constant text[] := array(
    select distinct q.name from queue q where q.id = any (reachable));
  holder record;
begin
  for holder in
    select r.id, bool_and(x.is_own) as has_only_own
    from unnest(reachable) r (id)
    cross join lateral (
      select j.payload from job j
      where j.lane_id between _first_lane(r.id) and _last_lane(r.id) and j.lane_id > 0
      union all
      select d.payload from dead_job d where d.queue_id = r.id
      offset 0
    ) s
    cross join lateral (
      select (_is_dead_letter(s.payload) and s.payload ->> 'queue' = any (origins)) is true
    ) x (is_own)
    where r.id <> all (queue_ids)
    group by r.id
    having bool_or(x.is_own)
  loop
    if not holder.has_only_own then
      raise exception 'the dead letters of the exported queues share a queue with other jobs'
        using errcode = 'JQ004',
          detail = format('queue "%s"',
            (select q.name from queue q where q.id = holder.id limit 1)),
          hint = 'Name that queue too. The export then has all its jobs.';
    end if;
    queue_ids := queue_ids || holder.id;
  end loop;
  return queue_ids;
end
$$;
