-- _enqueue_each: enqueues the jobs of a batch one by one, after it has taken their locks in order.
-- keys are the dedup keys after the queue's policy.
--
-- Locks:  external ids and then dedup keys, each in sorted order; parents, if there are several,
--         and then the jobs to replace, each in id order.
-- Raises: as enqueue.
-- Notes:  A job whose external id is taken, also by an earlier job, reserves no dedup key.
create or replace function _enqueue_each(target queue, requests job_request[], keys text[])
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  size constant integer := cardinality(requests);
  parents bigint[];
  replacing boolean;
  windowed boolean;
  wanted_keys text[] := coalesce(keys, array_fill(null::text, array[size]));
  ids bigint[] := array_fill(null::bigint, array[size]);
  outcomes text[] := array_fill('existing'::text, array[size]);
  places integer[];
  holders bigint[];
  i integer;
  external_id text;
  previous text;
  holder bigint;
  request job_request;
  result record;
begin
  select array_agg(distinct r.parent_id) filter (where r.parent_id is not null),
    bool_or(r.dedup_mode <> 'ignore') is true or _policy_frees_key_on_claim(target.policy),
    bool_and(r.dedup_for is not null and r.dedup_mode is distinct from 'debounce')
      filter (where r.dedup_key is not null) is true
  into parents, replacing, windowed
  from unnest(requests) r;

  for external_id, i in
    select (r.options ->> 'external_id') collate "C", r.ordinality::integer
    from unnest(requests) with ordinality r
    where r.options ->> 'external_id' is not null
    order by 1, 2
  loop
    ids[i] := _obtain_external_id(target.id, external_id, (requests[i]).depends_on);
    if ids[i] is not null or external_id = previous then
      wanted_keys[i] := null;
    end if;
    previous := external_id;
  end loop;

  select array_agg(k.item::integer), array_agg(k.holder) into places, holders
  from _reserve_keys(target.id, wanted_keys, replacing, windowed) k;
  if cardinality(parents) > 1 then
    perform from job j where j.id = any (parents) order by j.id for key share;
  end if;

  for i, holder in select * from unnest(places, holders) loop
    request := requests[i];
    if holder is not null and not replacing then
      ids[i] := holder;
      if request.depends_on is not null then
        perform _warn_of_failed_dependency(holder);
      end if;
      if request.options ->> 'external_id' is not null then
        perform _assign_external_id(target.id, request.options ->> 'external_id', holder);
      end if;
    elsif ids[i] is null then
      -- Unlike _enqueue_request, enqueue skips the stages that a job does not need.
      result := enqueue(
        target.name, request.payload, request.priority, request.delay, request.run_at,
        request.max_attempts, request.visibility_timeout, request.expires_in, request.retry_backoff,
        request.retry_factor, request.retry_delay, request.retry_max_delay, request.retry_jitter,
        request.group_key, request.dedup_key, request.dedup_mode, request.dedup_for,
        request.dedup_max_wait, request.parent_id, request.depends_on, request.on_dead,
        request.headers, request.options);
      ids[i] := result.job_id;
      outcomes[i] := result.outcome;
    end if;
  end loop;
  return query select generate_series(1, size::bigint), unnest(ids), unnest(outcomes);
end
$$;
