-- _matching_jobs: returns the jobs after an id that match a filter, in no particular order. The
-- result includes the first n by id, and can include others. A null n returns all.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  No index orders a queue by id, because each enqueue would have to update it. Each step
--         therefore reads the same number of jobs in up to three ways: the whole queue, the next
--         jobs of all queues by id, and an index on payload, state or time. The steps double, so
--         the cost is proportional to that of the cheapest way, regardless of statistics.
--         In descending order, "after" and "first" refer to that order.
create or replace function _matching_jobs(filter jsonb, after bigint, n integer)
returns table (job_id bigint, job_state text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set jit = off
as $$
declare
  sources text[] := _filter_sources(filter);
  direction constant integer := _filter_direction(filter);
  last_id bigint := coalesce(after, 0);
  first_step constant integer := 250;
  max_step constant integer := 1000000;
  step integer := first_step;
  whole_queue boolean := filter ->> 'queue' is not null;
  wanted integer := n;
  scan record;
  source text;
  parent constant bigint := (filter ->> 'parent_id')::bigint;
  indexed bigint[] := coalesce(
    _filter_ids(filter), _jobs_with_external_id(filter ->> 'external_id'));
  -- Matches from an index count towards n once the scan by id has passed them.
  ahead bigint[] := '{}'::bigint[];
begin
  if indexed is not null then
    return query
    select s.job_id, s.job_state
    from _scan_jobs(filter, indexed) s
    where s.matches and direction * s.job_id > direction * last_id;
    return;
  end if;
  if parent is not null and _linked_children(parent, 0, 1) <> '{}' then
    while n is null or wanted > 0 loop
      indexed := _linked_children(parent, last_id, step, direction);
      for job_id, job_state in
        select s.job_id, s.job_state from _scan_jobs(filter, indexed) s where s.matches
      loop
        wanted := wanted - 1;
        return next;
      end loop;
      last_id := indexed[step];
      exit when last_id is null;
    end loop;
    return;
  end if;
  if filter ? 'dedup_key' and 'job' = any (sources) then
    for job_id, job_state in
      select s.job_id, s.job_state
      from _scan_jobs(filter,
        _key_holders(filter ->> 'dedup_key', _queue_ids(filter ->> 'queue')), sources => '{job}') s
      where s.matches and direction * s.job_id > direction * last_id
    loop
      ahead := ahead || job_id;
      return next;
    end loop;
    sources := array_remove(sources, 'job');
  end if;
  while n is null
    or wanted > (select count(*) from unnest(ahead) i where direction * i <= direction * last_id)
  loop
    select count(*) < step as complete, direction * max(direction * s.job_id) as last_id,
      array_agg(s.job_id) filter (where s.matches and follows) as ids,
      array_agg(s.job_state) filter (where s.matches and follows) as states
    into scan
    from _scan_jobs(
      filter, after => case when not whole_queue then last_id end, n => step, sources => sources) s
    cross join lateral (select direction * s.job_id > direction * last_id) f (follows);
    if whole_queue and not scan.complete then
      whole_queue := false;
      continue;
    end if;
    return query select * from unnest(scan.ids, scan.states);
    wanted := wanted - coalesce(cardinality(scan.ids), 0);
    exit when scan.complete or wanted <= 0;
    last_id := scan.last_id;

    foreach source in array sources loop
      indexed := _search_payload_index(source, filter -> 'payload_has', step);
      if indexed is null and source = 'job' and filter ->> 'state' is not null then
        indexed := _search_state_index(filter, step);
      elsif indexed is null and source = 'done_job' then
        indexed := _search_history_index(filter, step);
      end if;
      continue when indexed is null or cardinality(indexed) = step;
      for job_id, job_state in
        select s.job_id, s.job_state
        from _scan_jobs(filter, indexed, sources => array[source]) s
        where s.matches and direction * s.job_id > direction * last_id
      loop
        ahead := ahead || job_id;
        return next;
      end loop;
      sources := array_remove(sources, source);
    end loop;
    step := least(2 * step, max_step);
    whole_queue := filter ->> 'queue' is not null;
  end loop;
end
$$;
