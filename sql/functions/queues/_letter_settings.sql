-- _letter_settings: returns the _job_settings of the job in a dead letter, and those of them that
-- are its own. `origin` is any version of the job's queue.
--
-- Raises: a data exception if restore_data has an invalid value.
-- Notes:  A dead letter from release 0004 does not list the job's own settings. They are taken to
--         be those that differ from the queue's at the time of the enqueue.
create or replace function _letter_settings(
  letter jsonb,
  origin queue,
  out applied jsonb,
  out own jsonb
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  saved constant jsonb := letter -> 'restore_data';
  inherited jsonb;
begin
  applied := _job_settings(origin, '{"keep_done": null, "expires_in": null}' || saved);
  if not saved ? 'own' then
    select _job_settings(v.whole, jsonb_build_object('retry_delay', applied -> 'retry_delay'))
      || jsonb_build_object('retry_delay', (v.whole).retry_delay)
    into inherited
    from (select q as whole from queue q where q.id = origin.id offset 0) v
    order by case when (v.whole).created_at <= (saved ->> 'enqueued_at')::timestamptz
      then (v.whole).created_at end desc nulls last, (v.whole).created_at
    limit 1;
  end if;
  -- `applied` raises a retry_max_delay that is below the retry_delay.
  select coalesce(jsonb_object_agg(e.key, case when e.key = 'retry_max_delay'
    then coalesce(saved -> e.key, e.value) else e.value end), '{}')
  into own
  from jsonb_each(applied) e
  where case e.key when 'keep_done' then letter -> 'options' ? e.key
    else coalesce(saved -> 'own' ? e.key, e.value not in ('null', inherited -> e.key)) end;
end
$$;
