-- _search_jobs: returns the jobs after an id that match a filter, in no particular order. The
-- result includes the first n by id, and can include others. A null n returns all.
--
-- Notes:  No index orders a queue by id, because each enqueue would have to update it. Each step
--         therefore reads the same number of jobs in up to three ways: the whole queue, the next
--         jobs of all queues by id, and an index on payload, state or time. The steps double, so
--         the cost is proportional to that of the cheapest way, regardless of statistics.
--         In descending order, "after" and "first" refer to that order.
--         The search ends with the step that reaches max_id. It pauses with the step after which
--         it has read max_reads jobs in id order. The result then has a row with a null state and
--         the id that the search has reached, and the matches after that id are incomplete.
create or replace function _search_jobs(
  filter jsonb,
  after bigint,
  n integer,
  max_id bigint default null,
  max_reads integer default null
)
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
  reads bigint := 0::bigint;
  -- A later batch tries the ids first, because earlier batches can leave dead index entries.
  whole_queue boolean := filter ->> 'queue' is not null and (direction < 0 or last_id = 0);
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
      exit when last_id is null or last_id >= max_id;
      reads := reads + step;
      if reads >= max_reads and wanted > 0 then
        return query select last_id, null::text;
        return;
      end if;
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
    if reads >= max_reads and sources <> '{}' then
      return query select last_id, null::text;
      return;
    end if;
    -- Testing a job can cost much more than reading it, so first see whether the queue fits.
    if whole_queue then
      whole_queue := step > (
        select count(*)
        from _scan_jobs(
          jsonb_build_object('queue', filter -> 'queue'), n => step, sources => sources));
    end if;
    select count(*) < step as complete, direction * max(direction * s.job_id) as last_id,
      array_agg(s.job_id) filter (where s.matches and follows) as ids,
      array_agg(s.job_state) filter (where s.matches and follows) as states
    into scan
    from _scan_jobs(
      filter, after => case when not whole_queue then last_id end, n => step, sources => sources) s
    cross join lateral (select direction * s.job_id > direction * last_id) f (follows);
    return query select * from unnest(scan.ids, scan.states);
    wanted := wanted - coalesce(cardinality(scan.ids), 0);
    exit when scan.complete or wanted <= 0 or scan.last_id >= max_id;
    last_id := scan.last_id;
    reads := reads + step;
    -- While a tenth of the jobs match, no other way can be much cheaper. The other ways also start
    -- at the front of an index, where they would pass the entries of all earlier batches.
    if 10 * cardinality(scan.ids) >= step then
      step := least(2 * step, max_step);
      continue;
    end if;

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
