-- _page_of_jobs: returns the first n jobs after an id that match a filter, in id order or its
-- reverse.
--
-- Raises: 22023 for null or negative n.
-- Notes:  With the filter key `_max_reads`, the search can pause as in _search_jobs. The last row
--         then has only the id that the search has reached.
create or replace function _page_of_jobs(filter jsonb, after bigint, n integer)
returns setof all_jobs
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set enable_hashjoin = off
set enable_mergejoin = off
as $$
declare
  direction constant integer := _filter_direction(filter);
  last_id bigint := case when direction < 0 and coalesce(after, 0) = 0
    then 9223372036854775807 else greatest(after, 0) end;
  wanted integer := n;
  ids bigint[];
  any_done boolean;
  listed integer;
  paused_at bigint;
begin
  if n is null or n < 0 then
    raise exception 'n must not be null or negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  -- This repeats only if a job has changed state or expired since the scan read the clock.
  while wanted > 0 loop
    with found as (
      select * from _search_jobs(
        filter, last_id, wanted, max_reads => (filter ->> '_max_reads')::integer)
    ),
    pause as (select min(f.job_id) as id from found f where f.job_state is null)
    select array_agg(m.job_id), direction * max(direction * m.job_id),
      bool_or(m.job_state in ('done', 'cancelled')), (select p.id from pause p)
    into ids, last_id, any_done, paused_at
    from (
      select f.* from found f, pause p
      where f.job_state is not null and (p.id is null or direction * f.job_id <= direction * p.id)
      order by direction * f.job_id
      limit wanted
    ) m;
    exit when ids is null;
    return query
    select a.*
    from all_jobs a
    where a.job_id = any (ids)
      and (filter ->> 'state' is null or filter -> 'state' ? a.state
        or filter -> 'state' ?| _substate_names() and a.state in ('ready', 'scheduled'))
      -- retry_backoff is a null constant for done jobs, so a page without any skips history.
      and (a.retry_backoff is not null or any_done)
    order by direction * a.job_id;
    get diagnostics listed = row_count;
    exit when cardinality(ids) < wanted;
    wanted := wanted - listed;
  end loop;
  if paused_at is not null then
    return query
    select * from jsonb_populate_record(null::all_jobs, jsonb_build_object('job_id', paused_at));
  end if;
end
$$;
