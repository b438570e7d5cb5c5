-- _defer_reviews: makes the maintenance of their queues call _review_cancelled_job for these jobs.
--
-- Locks:  as _notify_if_idle.
create or replace function _defer_reviews(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  queue_ids bigint[];
begin
  if ids = '{}' then
    return;
  end if;
  with deferred as (
    insert into passed_over (queue_id, job_id)
    select d.queue_id, u.id
    from unnest(ids) u (id), lateral (select x.queue_id from done_job x where x.id = u.id limit 1) d
    returning queue_id
  )
  select array_agg(distinct d.queue_id) into queue_ids from deferred d;
  perform _notify_if_idle(q.id) from unnest(queue_ids) q (id);
end
$$;
