-- _page_of_jobs: returns the first n jobs after an id that match a filter, in id order or its
-- reverse.
--
-- Locks:  none.
-- Raises: 22023 for null or negative n.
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
begin
  if n is null or n < 0 then
    raise exception 'n must not be null or negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  -- This repeats only if a job has changed state or expired since the scan read the clock.
  while wanted > 0 loop
    select array_agg(m.job_id), direction * max(direction * m.job_id),
      bool_or(m.job_state in ('done', 'cancelled'))
    into ids, last_id, any_done
    from (
      select * from _matching_jobs(filter, last_id, wanted) x
      order by direction * x.job_id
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
end
$$;
