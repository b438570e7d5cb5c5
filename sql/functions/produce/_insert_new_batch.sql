-- _insert_new_batch: inserts a nonempty batch of jobs in one statement and returns their ids.
-- `shared` has the run options of all jobs.
--
-- Locks:  as _register_producer, for each priority.
-- Raises: as _check_jobs.
-- Notes:  Ids are assigned in input order, which is the run order for equal run times and
--         priorities. The insert skips invalid items; _check_jobs then raises the error for the
--         first one, which rolls back the rest.
--         unnest is in the select list because in FROM it would copy each array to a tuple store.
create or replace function _insert_new_batch(
  target queue,
  shared job_request,
  payloads jsonb[],
  priorities integer[],
  delays interval[],
  run_ats timestamptz[],
  headers jsonb[],
  group_keys text[]
)
returns bigint[]
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  visibility_timeout constant interval := _fixed_interval(shared.visibility_timeout);
  expires_in constant interval := _fixed_interval(shared.expires_in);
  retry_delay constant interval := _fixed_interval(shared.retry_delay);
  retry_max_delay constant interval := _fixed_interval(shared.retry_max_delay);
  side_rows_flag constant integer := _side_rows_flag(shared.options);
  used integer[] := array[0];
  priority integer;
  lane bigint;
  clock timestamptz;
  ids bigint[];
  first_due timestamptz;
begin
  if priorities is not null then
    used := array(select distinct coalesce(p, 0) from unnest(priorities) p order by 1);
  end if;
  foreach priority in array used loop
    lane := _lane_id(target.id, priority);
    clock := _producer_clock(lane);
    if priority <> 0 or group_keys is not null then
      perform _add_lane(lane, ordered => group_keys is not null);
    end if;
  end loop;

  with inserted as (
    insert into job (
      lane_id, run_at, enqueued_at, settings, turn, expires_at, expires_in, keep_done, group_key,
      max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter, redrives, headers, payload
    )
    select _lane_id(target.id, coalesce(u.priority, 0)),
      _run_time(u.clock, u.delay, u.run_at), u.clock,
      target.version, case when u.group_key is not null then _turn_queued() end,
      _run_time(u.clock, u.delay, u.run_at) + coalesce(expires_in, target.expires_in),
      expires_in, target.keep_done, u.group_key, shared.max_attempts, visibility_timeout,
      shared.retry_backoff, shared.retry_factor, retry_delay, retry_max_delay, shared.retry_jitter,
      side_rows_flag, u.headers, u.payload
    from (
      select unnest(payloads), unnest(headers), unnest(priorities), unnest(group_keys),
        unnest(delays), unnest(run_ats), _batch_clock(clock)
    ) u (payload, headers, priority, group_key, delay, run_at, clock)
    where _is_valid_job(
      u.payload, u.headers, u.priority, u.delay, u.run_at, target.max_payload, clock)
    returning id, run_at
  )
  select array_agg(i.id), min(i.run_at) into ids, first_due from inserted i;
  if cardinality(ids) is distinct from cardinality(payloads) then
    perform _check_jobs(target, payloads, headers, priorities, delays, run_ats);
  end if;
  if _is_due_soon(first_due, _now()) and not _no_idle_consumer(target.id) then
    perform _notify_of_jobs(target.id,
      can_start => first_due <= _now() and not _request_may_wait(shared),
      is_blocked => true = all (
        select _is_held_back(target, k.group_key)
        from (select distinct unnest(coalesce(group_keys, array[null::text]))) k (group_key)));
  end if;
  return ids;
end
$$;
