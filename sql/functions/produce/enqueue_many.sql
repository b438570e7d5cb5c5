-- enqueue_many: adds a batch of jobs to a queue atomically, in the caller's transaction.
--
-- Locks:  all dedup keys in key order, then as _insert_new_batch; or as _enqueue_each.
-- Raises: as enqueue, with the item in DETAIL; as _check_arrays.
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
  items jsonb;
  keys text[];
  groups text[];
  shared job_request;
  holders bigint[];
  new_items bigint[];
  ids bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('enqueue_many');
  end if;
  target := _find_queue(queue);
  if target.policy = 'standard' and options = '{}'
    and array_ndims(payloads) = 1 and array_lower(payloads, 1) = 1
    and num_nonnulls(priorities, delays, run_ats, headers, max_attempts, visibility_timeout,
      expires_in, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter,
      group_keys, dedup_keys, dedup_mode, dedup_for, dedup_max_wait, parent_id, depends_on,
      on_dead) = 0
  then
    ids := _insert_plain_batch(target, payloads);
    return query select generate_series(1, cardinality(ids)::bigint), unnest(ids), 'inserted';
    return;
  end if;

  if payloads is null then
    raise exception 'payloads must not be null'
      using errcode = '22023',
        hint = 'array_agg returns null for no rows. array(select ...) returns an empty array.';
  end if;
  if num_nonnulls(headers, priorities, delays, run_ats, group_keys, dedup_keys) > 0
    or array_ndims(payloads) <> 1
    or array_lower(payloads, 1) <> 1
  then
    perform _check_arrays(
      '{payloads,headers,priorities,delays,run_ats,group_keys,dedup_keys}',
      array[
        _array_bounds(payloads), _array_bounds(headers), _array_bounds(priorities),
        _array_bounds(delays), _array_bounds(run_ats), _array_bounds(group_keys),
        _array_bounds(dedup_keys)]);
    if exists (select from unnest(headers) h where h ? 'cost') then
      perform _check_costs(target.id, headers, is_batch => true);
    end if;
  end if;
  if options <> '{}' or num_nonnulls(max_attempts, visibility_timeout, expires_in, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter) > 0
  then
    perform _check_run_options(max_attempts, visibility_timeout, expires_in, retry_backoff,
      retry_factor, retry_delay, retry_max_delay, retry_jitter);
    if options <> '{}' then
      if options -> 'items' is not null then
        items := nullif(options -> 'items', 'null');
        options := options - 'items';
      end if;
      target := _apply_job_options(target, options);
      if options ->> 'external_id' is not null then
        raise exception 'external_id cannot apply to a whole batch'
          using errcode = '22023', hint = 'Give each job its own in items.';
      elsif (items is null or dedup_keys is null) and options ?| '{dedup_aligned,dedup_offset}' then
        perform _check_alignment(options, dedup_mode, dedup_for);
        items := coalesce(items, to_jsonb(array_fill(null::jsonb, array[cardinality(payloads)])));
      end if;
    end if;
  end if;
  if num_nonnulls(dedup_keys, dedup_mode, dedup_for, dedup_max_wait, group_keys, depends_on,
    on_dead) > 0
  then
    if items is not null and num_nonnulls(variadic dedup_keys) > 0 then
      -- _apply_item checks the dedup options after each item has overridden them.
      perform _check_batch_keys(dedup_keys, null, null, null, null, null, group_keys);
    else
      perform _check_batch_keys(dedup_keys, dedup_mode, dedup_for, dedup_max_wait, delays, run_ats,
        group_keys);
    end if;
    perform _check_links(depends_on, on_dead);
  end if;
  if cardinality(payloads) = 0 and items is null then
    return;
  end if;
  keys := dedup_keys;
  groups := group_keys;
  if target.policy <> 'standard' then
    select array_agg(p.dedup_key order by u.ordinal), array_agg(p.group_key order by u.ordinal)
    into keys, groups
    from generate_series(1, cardinality(payloads)) u (ordinal)
    cross join lateral _apply_policy(
      target, dedup_mode, dedup_for, dedup_keys[u.ordinal], group_keys[u.ordinal]) p;
  end if;
  shared := row(null, null, null, null, max_attempts, visibility_timeout, expires_in, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter, null, null, dedup_mode, dedup_for,
    dedup_max_wait, parent_id, depends_on, on_dead, null, options)::job_request;
  if items is not null or num_nonnulls(variadic keys) > 0 then
    -- Validate now: duplicates never reach the insert.
    perform _check_jobs(target, payloads, headers, priorities, delays, run_ats);

    -- Items, and keys with replacement, a window or a policy, require one enqueue per job.
    if items is not null or dedup_mode <> 'ignore' or dedup_for is not null
      or target.policy <> 'standard'
    then
      return query
      select * from _enqueue_each(target, _batch_requests(
        shared, items, payloads, priorities, delays, run_ats, headers, group_keys, dedup_keys),
        keys);
      return;
    end if;

    -- Otherwise drop the duplicates, insert the rest together, then add their links and keys.
    select array_agg(r.holder order by r.item),
      coalesce(array_agg(r.item order by r.item) filter (where r.is_new), '{}')
    into holders, new_items
    from _reserve_keys(target.id, keys, replacing => false, windowed => false) r;
    perform _warn_of_failed_dependency(h) from unnest(holders) h
    where depends_on is not null and h is not null;
    payloads := _array_select(payloads, new_items);
    priorities := _array_select(priorities, new_items);
    delays := _array_select(delays, new_items);
    run_ats := _array_select(run_ats, new_items);
    headers := _array_select(headers, new_items);
    groups := _array_select(groups, new_items);
    -- The queue may have been altered or dropped during the wait for a key. As in enqueue, the
    -- policy from the start of the call still applies.
    target := _find_queue(queue);
    if options <> '{}' then
      target := _apply_job_options(target, options);
    end if;
  end if;
  if cardinality(payloads) > 0 then
    if options ->> 'retry_for' is not null then
      shared := _apply_retry_for(target, shared);
    end if;
    ids := _insert_new_batch(
      target, shared, payloads, priorities, delays, run_ats, headers, groups);
    if num_nonnulls(parent_id, depends_on, on_dead) > 0 then
      perform _link_request(ids, shared);
    end if;
    if options <> '{}' then
      perform _set_initial_state(ids, options);
      perform _store_side_options(ids, options);
    end if;
  end if;
  if new_items is null then
    return query select generate_series(1, cardinality(ids)::bigint), unnest(ids), 'inserted';
  else
    return query
    select * from _assign_keys(target.id, coalesce(ids, '{}'), keys, holders, new_items);
  end if;
end
$$;

comment on function enqueue_many is $comment$
Adds a batch of jobs to a queue atomically, in the caller's transaction.

Returns one row per payload in input order, with `ordinal` counted from 1 and `outcome` as in
`enqueue`. The arguments have the ranges and meanings of those of `enqueue`. Each array except
`depends_on` has one element per payload, and a null element selects the default. `depends_on` and
the other arguments apply to every job.

With `items`, the jobs are inserted one at a time, which is slower.

Arguments:
  queue: The name of the queue.
  payloads: The payload of each job. Neither the array nor an element may be SQL null.
  priorities: The priority of each job.
  delays: How long from now each job is due.
  run_ats: When each job is due, if it has no delay.
  headers: The headers of each job.
  max_attempts: As in `enqueue`.
  visibility_timeout: As in `enqueue`.
  expires_in: As in `enqueue`.
  retry_backoff: As in `enqueue`.
  retry_factor: As in `enqueue`.
  retry_delay: As in `enqueue`.
  retry_max_delay: As in `enqueue`.
  retry_jitter: As in `enqueue`.
  group_keys: The group key of each job.
  dedup_keys: The dedup key of each job.
  dedup_mode: As in `enqueue`.
  dedup_for: As in `enqueue`.
  dedup_max_wait: As in `enqueue`.
  parent_id: As in `enqueue`.
  depends_on: As in `enqueue`.
  on_dead: As in `enqueue`.
  options: The options of `enqueue` except `external_id`, and the key below.

Options:
  items: An array with an object or null for each payload. The object overrides `max_attempts`,
    `parent_id`, `dedup_mode`, `dedup_for`, `dedup_max_wait` or any option of `enqueue` for that
    job. It may have an `external_id`.

Errors: as `enqueue`; DETAIL names the item.

Example:
  select * from pgq_sql.enqueue_many(
    queue => 'emails',
    payloads => array['{"to": "eve@example.com"}', '{"to": "fay@example.com"}']::jsonb[],
    priorities => array[10, 0]);
$comment$;
