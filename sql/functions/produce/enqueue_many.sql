-- enqueue_many: puts many jobs into a queue at once, in the caller's transaction: all or none.
--
-- Locks:  as _register_producer, for each priority used; as enqueue for dedup keys: all keys in their order,
--         then the rows of jobs to be replaced in id order, as whoever locks many jobs does.
-- Raises: as enqueue; DETAIL names the item. 22023 also for arrays of unequal length or not counted
--         from 1.
-- Notes:  Ids are drawn in input order, so jobs of one run time and priority run in that order.
--         With keys or links, what is new is inserted without them first. Only jobs that may
--         replace others, or have a window, are entered one by one, first those whose key is held.
--         The insert leaves out what it should not take; if anything is missing then, _check_jobs
--         finds the first such item and words the error, which undoes the rest.
create or replace function enqueue_many(
  queue text,
  payloads jsonb[],
  priorities integer[] default null,
  delays interval[] default null,
  run_ats timestamptz[] default null,
  headers jsonb[] default null,
  max_attempts integer default null,
  visibility_timeout interval default null,
  expires_in interval default null,
  retry_backoff text default null,
  retry_factor double precision default null,
  retry_delay interval default null,
  retry_max_delay interval default null,
  retry_jitter numrange default null,
  group_keys text[] default null,
  dedup_keys text[] default null,
  dedup_mode text default null,
  dedup_for interval default null,
  dedup_max_wait interval default null,
  parent_id bigint default null,
  depends_on bigint[] default null,
  on_dead text default null,
  options jsonb default '{}'
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
declare
  target queue;
  base bigint;
  clock timestamptz;
  lane bigint;
  inserted bigint;
  own text[];
  groups text[];
  keeps boolean;
  holders bigint[];
  k record;
  places bigint[];
  entered record;
  ids bigint[];
  outcomes text[];
begin
  select q.* into target from queue q where q.name = enqueue_many.queue collate "C" and q.current;
  if not coalesce(
    target.policy = 'standard'
    and array_ndims(payloads) = 1
    and array_lower(payloads, 1) = 1
    and options = '{}'
    and num_nonnulls(headers, priorities, delays, run_ats, max_attempts, visibility_timeout,
      expires_in, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter,
      group_keys, dedup_keys, dedup_mode, dedup_for, dedup_max_wait, parent_id, depends_on,
      on_dead) = 0,
    false)
  then
    target := _find_queue(queue);
    perform _check_enqueue_arrays(payloads,
      array[_array_bounds(headers), _array_bounds(priorities), _array_bounds(delays), _array_bounds(run_ats),
        _array_bounds(group_keys), _array_bounds(dedup_keys)]);
    perform _check_run_options(max_attempts, visibility_timeout, expires_in, retry_backoff,
      retry_factor, retry_delay, retry_max_delay, retry_jitter);
    perform _check_options(options);
    perform _check_batch_keys(dedup_keys, dedup_mode, dedup_for, dedup_max_wait, delays, run_ats,
      group_keys);
    perform _check_links(depends_on, on_dead);
    if cardinality(payloads) = 0 then
      return;
    end if;
    own := dedup_keys;
    if target.policy <> 'standard' then
      select array_agg(p.dedup_key order by u.ordinal), array_agg(p.group_key order by u.ordinal)
      into own, groups
      from generate_series(1, cardinality(payloads)) u (ordinal)
      cross join lateral _apply_policy(
        target, dedup_mode, dedup_for, dedup_keys[u.ordinal], group_keys[u.ordinal]) p;
    end if;
    own := case when num_nonnulls(variadic own) > 0 then own end;
    keeps := coalesce(dedup_mode, 'ignore') = 'ignore'
      and target.policy not in ('short', 'stately');
    perform _check_jobs(target, payloads, headers, priorities, delays, run_ats)
    where own is not null;
    if own is not null and not (keeps and target.policy = 'standard' and dedup_for is null) then
      for k in
        select * from _reserve_keys(target.id, own, not keeps,
          windowed => dedup_for is not null and dedup_mode is distinct from 'debounce')
      loop
        ids[k.place] := k.holder;
        outcomes[k.place] := 'existing';
        if k.holder is null or not keeps then
          entered := enqueue(
            queue, payloads[k.place], priorities[k.place], delays[k.place], run_ats[k.place],
            max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay,
            retry_max_delay, retry_jitter, group_keys[k.place], dedup_keys[k.place],
            case when dedup_keys[k.place] is not null then dedup_mode end,
            case when dedup_keys[k.place] is not null then dedup_for end,
            case when dedup_keys[k.place] is not null then dedup_max_wait end, parent_id,
            depends_on, on_dead, headers[k.place]);
          ids[k.place] := entered.job_id;
          outcomes[k.place] := entered.outcome;
        end if;
      end loop;
      return query
      select u.ordinal, u.job_id, u.outcome
      from unnest(ids, outcomes) with ordinality u (job_id, outcome, ordinal);
      return;
    end if;
    if num_nonnulls(own, parent_id, depends_on, on_dead) > 0 then
      if own is not null then
        select array_agg(k.holder order by k.place),
          coalesce(array_agg(k.place order by k.place) filter (where k.is_new), '{}')
        into holders, places
        from _reserve_keys(target.id, own, replacing => false, windowed => false) k;
      end if;
      ids := array(
        select e.job_id from enqueue_many(
          queue, _array_select(payloads, places), _array_select(priorities, places), _array_select(delays, places),
          _array_select(run_ats, places), _array_select(headers, places), max_attempts, visibility_timeout,
          expires_in, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter,
          _array_select(group_keys, places)) e
        order by e.ordinal);
      perform _link_new_jobs(ids, parent_id, depends_on, on_dead) where cardinality(ids) > 0;
      return query select * from _assign_keys(target.id, ids, own, holders, places);
      return;
    end if;
    group_keys := coalesce(groups, group_keys);
  end if;

  base := (target.id << 16) + 32768;
  for lane in
    select distinct base + coalesce(p, 0)
    from unnest(coalesce(priorities, '{0}')) p
    order by 1
  loop
    clock := _register_producer(lane);
    if lane <> base or group_keys is not null then
      perform _add_lane(lane, ordered => group_keys is not null);
    end if;
  end loop;

  return query
  with inserted as (
    insert into job (
      lane_id, run_at, enqueued_at, settings, turn, expires_at, expires_in, keep_done, group_key,
      max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter, headers, payload
    )
    select base + coalesce(x.priority, 0), x.due, clock, target.version,
      case when x.group_key is not null then 0 end,
      x.due + coalesce(_fixed_interval(enqueue_many.expires_in), target.expires_in),
      _fixed_interval(enqueue_many.expires_in), target.keep_done, x.group_key, enqueue_many.max_attempts,
      _fixed_interval(enqueue_many.visibility_timeout), enqueue_many.retry_backoff,
      enqueue_many.retry_factor, _fixed_interval(enqueue_many.retry_delay),
      _fixed_interval(enqueue_many.retry_max_delay), enqueue_many.retry_jitter, x.headers, x.payload
    from (
      select u.payload, u.headers, u.priority, u.group_key,
        case when u.delay is null then greatest(clock, u.run_at)
          else clock + _fixed_interval(u.delay) end as due
      from unnest(payloads, enqueue_many.headers, priorities, group_keys, delays, run_ats)
        with ordinality u (payload, headers, priority, group_key, delay, run_at, ordinal)
      where _is_valid_job(
        u.payload, u.headers, u.priority, u.delay, u.run_at, target.max_payload, clock)
      order by u.ordinal
    ) x
    returning id
  )
  select row_number() over (order by i.id), i.id, 'inserted' from inserted i;
  get diagnostics inserted = row_count;
  if inserted < cardinality(payloads) then
    perform _check_jobs(target, payloads, headers, priorities, delays, run_ats);
  end if;

  perform _notify_if_idle(target.id)
  where num_nonnulls(delays, run_ats) = 0 or exists (
    select
    from unnest(payloads, delays, run_ats) u (payload, delay, run_at)
    where coalesce(clock + u.delay, u.run_at, clock) < clock + interval '1 minute');
end
$$;

comment on function enqueue_many is
  'Puts many jobs into a queue, all or none, in the caller''s transaction. Arrays have one element '
  'per payload, a null one meaning the default; the other options hold for all. Answers one row '
  'per payload in input order: (ordinal from 1, job_id, outcome as in enqueue). Errors as '
  'enqueue, DETAIL naming the item.';
