-- list_jobs: returns a page of jobs in id order.
--
-- Locks:  none.
-- Raises: 22023 for null or negative n and an unknown state; JQ001 no such queue.
-- Notes:  Keyset pagination makes later pages as cheap as the first, but a selective filter reads
--         many rows to fill a page.
--         The ids are read from the tables first, because ordering the view would sort all
--         remaining jobs. Further steps are small because, before PostgreSQL 17, each id is looked
--         up in every history partition.
create or replace function list_jobs(
  queue text default null,
  state text default null,
  worker text default null,
  payload_has jsonb default null,
  after bigint default 0,
  n integer default 100
)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  last_id bigint := coalesce(after, 0);
  step integer := least(n, 1000);
  wanted integer := n;
  page bigint[];
  listed integer;
begin
  perform _check_filter(queue, state);
  if n is null or n < 0 then
    raise exception 'n must not be null or negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  while wanted > 0 loop
    select array_agg(x.id order by x.id) into page
    from (
      select u.id
      from (
        (select j.id from job j
          where j.id > last_id and coalesce(state, '') not in ('dead', 'done', 'cancelled')
          order by j.id limit step)
        union all
        (select d.id from dead_job d
          where d.id > last_id and coalesce(state, 'dead') = 'dead'
          order by d.id limit step)
        union all
        (select d.id from (table done_job union all table done_job_legacy) d
          where d.id > last_id and coalesce(state, 'done') in ('done', 'cancelled')
          order by d.id limit step)
      ) u
      order by u.id
      limit step
    ) x;
    exit when page is null;
    return query
    select a.*
    from all_jobs a
    where a.job_id = any (page)
      and (list_jobs.queue is null or a.queue = list_jobs.queue collate "C")
      and (list_jobs.state is null or a.state = list_jobs.state)
      and (list_jobs.worker is null or a.worker = list_jobs.worker)
      and (payload_has is null or a.payload @> payload_has)
    order by a.job_id
    limit wanted;
    get diagnostics listed = row_count;
    wanted := wanted - listed;
    last_id := page[cardinality(page)];
    step := 200;
  end loop;
end
$$;

comment on function list_jobs is
  'Returns up to n rows of all_jobs with an id greater than `after`, in id order. A null filter '
  'matches every job. payload_has tests the payload with @>. Errors: JQ001, 22023.';
