-- _review_cancelled_jobs: calls _review_cancelled_job for these jobs, and then for those that were
-- cancelled with or because of a job that it has changed. It makes up to n calls, and defers the
-- others.
--
-- Locks:  as _review_cancelled_job and _defer_reviews.
-- Notes:  A job with several prerequisites can have several rows. Locked jobs are deferred too.
create or replace function _review_cancelled_jobs(ids bigint[], n integer)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  changed bigint[];
  restored bigint[];
  deferred bigint[] := '{}'::bigint[];
begin
  while ids <> '{}' loop
    changed := '{}'::bigint[];
    restored := '{}'::bigint[];
    deferred := deferred || ids[n + 1:];
    -- Of several jobs with one dedup key, the latest goes first, so that no other has to yield it.
    foreach job_id in array array(
      select u.id
      from unnest(ids[1:n]) with ordinality u (id, place)
      left join lateral (
        select x.queue_id, x.dedup_key from done_job x where x.id = u.id limit 1) d on true
      order by case when d.dedup_key is null then 1
        else row_number() over (partition by d.queue_id, d.dedup_key order by u.id desc) end,
        u.place)
    loop
      n := n - 1;
      outcome := _review_cancelled_job(job_id);
      if outcome = 'locked' then
        deferred := deferred || job_id;
      elsif outcome is not null then
        changed := changed || case when outcome <> 'unchanged' then array[job_id] end;
        restored := restored || case when outcome = 'restored' then array[job_id] end;
        return next;
      end if;
    end loop;
    ids := _cancelled_with(restored) || _cancelled_for(changed);
  end loop;
  perform _defer_reviews(deferred);
end
$$;
