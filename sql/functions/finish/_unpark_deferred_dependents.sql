-- _unpark_deferred_dependents: processes up to n of a queue's rows of passed_over that name an
-- ended job, and returns their number.
--
-- Locks:  the passed_over rows (SKIP LOCKED); as _unpark_waiting_jobs and _review_within_budget.
-- Notes:  The batches of a job are taken in id order, which keeps the order of a group. A row from
--         an import, or one stored before release 0003, has no first id and covers all dependents.
--         So does a row of _defer_reviews, which names a cancelled job. A row with a negative
--         first id is for _review_next_dependents.
--         The budget is charged for the unparked jobs, but at least for a quarter of the links.
create or replace function _unpark_deferred_dependents(queue_id bigint, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  allowed integer := least(n, (_budget_left('dependents')).n);
  batch record;
  links bigint;
  dependents bigint[];
  any_waiting boolean;
  unparked bigint;
  cost bigint;
  to_review bigint[];
  processed bigint := 0::bigint;
begin
  for batch in
    select p.ctid, p.job_id, p.group_key::bigint as first_id
    from passed_over p
    where p.queue_id = _unpark_deferred_dependents.queue_id and p.job_id is not null
    order by 2, 3
    limit allowed
    for update skip locked
  loop
    delete from passed_over p where p.ctid = batch.ctid;
    processed := processed + 1;
    if batch.first_id < 0 then
      allowed := allowed
        - _cost_of_review() * _review_next_dependents(queue_id, batch.job_id, -batch.first_id);
      exit when allowed <= 0;
      continue;
    end if;
    select count(*), coalesce(array_agg(w.job_id order by w.job_id) filter (where j.is_own), '{}'),
      bool_or(j.is_own and j.is_waiting)
    into links, dependents, any_waiting
    from (
      select l.job_id from link l
      where l.on_id = batch.job_id and l.on_id > 0 and l.job_id >= coalesce(batch.first_id, 1)
      order by l.on_id, l.job_id
      limit case when batch.first_id is not null then _unpark_batch() end
    ) w
    left join lateral (
      select _queue_of(x.lane_id) = queue_id, x.waits_for = batch.job_id
      from job x where x.id = w.job_id
      offset 0
    ) j (is_own, is_waiting) on true;
    unparked := _unpark_waiting_jobs(dependents, array[batch.job_id], allowed);
    -- Locked jobs are deferred again. They cost nothing, so that they do not delay later batches.
    cost := case when any_waiting and unparked = 0 then 0 else greatest(unparked, links / 4) end;
    perform _spend_budget('dependents', cost);
    if batch.first_id is null then
      to_review := to_review || batch.job_id;
      cost := cost + _cost_of_review();
    end if;
    allowed := allowed - cost::integer;
    exit when allowed <= 0;
  end loop;
  perform _review_within_budget(to_review) where to_review is not null;
  return processed;
end
$$;
